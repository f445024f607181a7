/* The server's key agreement, with keys made on demand and ahead. */
#include "crypto/login.h"
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>
#include <openssl/evp.h>
#include <stdlib.h>
#include <unistd.h>
#include "crypto/stock.h"

#define LOGINS 400 /* several times what a stock holds */

static int compare_keys(const void *a, const void *b)
{
    return memcmp(a, b, 32);
}

static void expect_all_differ(uint8_t keys[][32], size_t n)
{
    qsort(keys, n, 32, compare_keys);
    for (size_t i = 1; i < n; i++)
        assert_memory_not_equal(keys[i - 1], keys[i], 32);
}

static void expect_login(struct wk_crypto *c, const struct wk_keypair *client, uint8_t pub[32])
{
    char text[WK_BASE64_LEN(32)];
    struct wk_cipher ours, theirs;

    wk_base64_encode(text, client->pub, 32);
    assert_int_equal(wk_login_keys(c, wk_slice(text, sizeof(text)), &ours, pub), WKIM_OK);
    wk_base64_encode(text, pub, 32);
    assert_int_equal(
        wk_cipher_derive(&theirs, client, wk_slice(text, sizeof(text)), (const char *)ours.iv),
        WKIM_OK);
    assert_memory_equal(ours.key, theirs.key, sizeof(ours.key));
}

static void each_login_has_a_new_key_that_the_client_agrees_with(void **state)
{
    static uint8_t keys[2 * LOGINS][32];
    struct wk_keypair client;
    struct wk_crypto *c;
    (void)state;

    assert_int_equal(wk_keypair_new(&client), WKIM_OK);
    assert_int_equal(wk_crypto_new(&c), WKIM_OK);
    for (size_t i = 0; i < 2 * (size_t)LOGINS; i++) {
        if (i == LOGINS)
            assert_int_equal(wk_login_make_keys_ahead(c), WKIM_OK);
        expect_login(c, &client, keys[i]);
    }
    wk_crypto_free(c);
    expect_all_differ(keys, 2 * (size_t)LOGINS);
}

static void public_keys_are_those_that_openssl_computes(void **state)
{
    (void)state;
    for (unsigned i = 0; i < 50; i++) {
        struct wk_keypair pair;
        uint8_t expected[32];
        size_t n = sizeof(expected);

        assert_int_equal(wk_keypair_new(&pair), WKIM_OK);
        EVP_PKEY *key = EVP_PKEY_new_raw_private_key(EVP_PKEY_X25519, NULL, pair.priv, 32);
        assert_int_equal(EVP_PKEY_get_raw_public_key(key, expected, &n), 1);
        EVP_PKEY_free(key);
        assert_memory_equal(pair.pub, expected, 32);
    }
}

static void bad_client_keys_are_refused_and_do_not_affect_the_next_login(void **state)
{
    static const char *const bad[] = {
        "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=", /* low order: 0, 1, both of order 8 */
        "AQAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=",
        "4Ot6fDtBuK4WVuP68Z/EatoJjeucMrH9hmIFFl9JuAA=",
        "X5yVvKNQjCSx0LFVnIPvWwREXMRYHI6G2CJO3dCfEVc=",
        "7P///////////////////////////////////////38=", /* p - 1, p, p + 1 */
        "7f///////////////////////////////////////38=",
        "7v///////////////////////////////////////38=",
        "AAAA",
        "not base64!!",
    };
    struct wk_keypair client;
    struct wk_cipher cipher;
    struct wk_crypto *c;
    uint8_t pub[32];
    (void)state;

    assert_int_equal(wk_keypair_new(&client), WKIM_OK);
    assert_int_equal(wk_crypto_new(&c), WKIM_OK);
    assert_int_equal(wk_login_keys(c, WK_LIT(" "), &cipher, pub), WKIM_EINVAL);
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        assert_int_equal(wk_login_keys(c, wk_str(bad[i]), &cipher, pub), WKIM_ECRYPTO);
        expect_login(c, &client, pub);
    }
    wk_crypto_free(c);
}

static void a_stock_hands_out_each_secret_once(void **state)
{
    static uint8_t keys[LOGINS][32];
    struct wk_stock *stock = wk_stock_new();
    struct wk_x25519 x = { 0 };
    struct wk_secret secret, peer;
    uint8_t ours[32], theirs[32];
    unsigned waits = 0;
    (void)state;

    assert_int_equal(wk_secret_new(&x, &peer), WKIM_OK);
    for (size_t i = 0; i < LOGINS; i++) {
        while (!wk_stock_take(stock, &secret)) {
            assert_true(++waits < 60000);
            usleep(1000);
        }
        memcpy(keys[i], secret.pub, 32);
        assert_int_equal(wk_secret_agree(&x, &secret, peer.pub, ours), WKIM_OK);
        assert_int_equal(wk_secret_agree(&x, &peer, secret.pub, theirs), WKIM_OK);
        assert_memory_equal(ours, theirs, 32);
        wk_secret_fini(&secret);
    }
    wk_stock_free(stock);
    wk_secret_fini(&peer);
    wk_x25519_fini(&x);
    expect_all_differ(keys, LOGINS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_login_has_a_new_key_that_the_client_agrees_with),
        cmocka_unit_test(public_keys_are_those_that_openssl_computes),
        cmocka_unit_test(bad_client_keys_are_refused_and_do_not_affect_the_next_login),
        cmocka_unit_test(a_stock_hands_out_each_secret_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
