#ifndef WKIM_CODEC_H
#define WKIM_CODEC_H
#include <wkim/error.h>
#ifdef __cplusplus
extern "C" {
#endif
enum wkim_packet_type {
    WKIM_PACKET_CONNECT = 1,
    WKIM_PACKET_CONNACK = 2,
    WKIM_PACKET_SEND = 3,
    WKIM_PACKET_SENDACK = 4,
    WKIM_PACKET_RECV = 5,
    WKIM_PACKET_RECVACK = 6,
    WKIM_PACKET_PING = 7,
    WKIM_PACKET_PONG = 8,
    WKIM_PACKET_DISCONNECT = 9,
    WKIM_PACKET_SUB = 10,
    WKIM_PACKET_SUBACK = 11,
    WKIM_PACKET_EVENT = 12
};
typedef struct wkim_packet {
    size_t size;
    uint8_t type;
    uint8_t flags;
    uint8_t version;
    uint8_t reason;
    uint8_t device_flag;
    uint8_t setting;
    uint8_t channel_type;
    uint8_t action;
    uint32_t client_seq;
    uint32_t expire_s;
    int64_t timestamp;
    int64_t message_id;
    uint64_t message_seq;
    uint64_t node_id;
    wkim_slice uid;
    wkim_slice device_id;
    wkim_slice token;
    wkim_slice key;
    wkim_slice salt;
    wkim_slice channel_id;
    wkim_slice client_msg_no;
    wkim_slice topic;
    wkim_slice id;
    wkim_slice name;
    wkim_slice payload;
} wkim_packet;
WKIM_API wkim_ssize wkim_packet_decode(wkim_packet *out, const void *in, size_t n, uint8_t version);
WKIM_API wkim_ssize wkim_packet_encode(const wkim_packet *p, uint8_t version, void *out,
                                       size_t cap);
typedef struct wkim_cipher wkim_cipher;
WKIM_API int wkim_cipher_new(wkim_cipher **out, char client_key[45]);
WKIM_API void wkim_cipher_free(wkim_cipher *c);
WKIM_API int wkim_cipher_derive(wkim_cipher *c, wkim_slice server_key, wkim_slice salt);
WKIM_API int wkim_cipher_seal(wkim_cipher *c, wkim_slice plain, wkim_slice *out);
WKIM_API int wkim_cipher_open(wkim_cipher *c, wkim_slice sealed, wkim_slice *out);
WKIM_API int wkim_cipher_sign(wkim_cipher *c, const wkim_packet *p, char out[32]);
#ifdef __cplusplus
}
#endif
#endif
