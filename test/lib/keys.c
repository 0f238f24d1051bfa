/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the RSA key pool by wrapping OpenSSL's key generation function. */
#include "test/lib/keys.h"

#include <openssl/evp.h>
#include <stdarg.h>
#include <stdatomic.h>

enum { N_KEYS = 5, BITS = 2048 }; /* Five keys cover one certificate set, its replacement and one spare. */

static EVP_PKEY *keys[N_KEYS];
static _Atomic unsigned next;
static _Atomic bool real_keygen;

EVP_PKEY *__real_EVP_PKEY_Q_keygen(OSSL_LIB_CTX *lib, const char *query, const char *type, ...);
EVP_PKEY *__wrap_EVP_PKEY_Q_keygen(OSSL_LIB_CTX *lib, const char *query, const char *type, ...);

/* EVP_RSA_gen() is a macro that calls this function. So is EVP_EC_gen(), whose curve name pointer is read as
 * @bits and passed on unchanged. */
EVP_PKEY *__wrap_EVP_PKEY_Q_keygen(OSSL_LIB_CTX *lib, const char *query, const char *type, ...)
{
        EVP_PKEY *key = keys[atomic_fetch_add(&next, 1) % N_KEYS];
        va_list ap;
        size_t bits;

        va_start(ap, type);
        bits = va_arg(ap, size_t);
        va_end(ap);
        if (!key || atomic_load(&real_keygen) || bits != BITS)
                return __real_EVP_PKEY_Q_keygen(lib, query, type, bits);
        return EVP_PKEY_up_ref(key) == 1 ? key : nullptr;
}

void keys_pregenerate(void)
{
        for (size_t i = 0; i < N_KEYS; i++)
                keys[i] = __real_EVP_PKEY_Q_keygen(nullptr, nullptr, "RSA", (size_t)BITS);
}

void keys_set_real_keygen(bool enable)
{
        atomic_store(&real_keygen, enable);
}

void keys_free(void)
{
        for (size_t i = 0; i < N_KEYS; i++) {
                EVP_PKEY_free(keys[i]);
                keys[i] = nullptr;
        }
}
