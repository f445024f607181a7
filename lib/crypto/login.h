/* The server's side of the key agreement of a login. */
#ifndef WK_CRYPTO_LOGIN_H
#define WK_CRYPTO_LOGIN_H
#include "crypto/crypto.h"

/* wk_cipher_derive with a new key pair and salt.  The private key is wiped before this returns.
 * Errors as there, and WKIM_EIO when no key could be made. */
int wk_login_keys(struct wk_crypto *c, wkim_slice client_key, struct wk_cipher *out,
                  uint8_t server_pub[32]);
/* From now on, a thread of this scratch object makes key pairs ahead of their logins.  WKIM_OK
 * or WKIM_ENOMEM. */
int wk_login_make_keys_ahead(struct wk_crypto *c);
#endif
