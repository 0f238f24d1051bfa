/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the translation of MetalLB's TLS flags into OpenSSL settings. */
#include "common/http/tlsopt.h"

#include <errno.h>
#include <openssl/crypto.h>
#include <openssl/ssl.h>

#include "test/lib/unit.h"

#define ECDSA_AES128 "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256"
#define RSA_AES256   "TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384"
#define NO_CIPHER    "TLS_ECDHE_ECDSA_WITH_NULL_SHA"
/* A server would need a pre-shared key, or Diffie-Hellman parameters. The last one has no authentication. */
#define UNUSABLE \
        "TLS_PSK_WITH_AES_128_GCM_SHA256,TLS_DHE_RSA_WITH_AES_128_GCM_SHA256,TLS_ECDH_anon_WITH_AES_128_CBC_SHA"

static const struct {
        const char *min, *ciphers, *curves;
        int version;
        const char *want_ciphers, *want_groups, *want_skipped;
} good_cases[] = {
        { "", "", "", TLS1_3_VERSION, nullptr, nullptr, nullptr },
        { "VersionTLS13", "", "", TLS1_3_VERSION, nullptr, nullptr, nullptr },
        { "VersionTLS12", "", "", TLS1_2_VERSION, nullptr, nullptr, nullptr },
        { "VersionTLS11", "", "", TLS1_1_VERSION, nullptr, nullptr, nullptr },
        { "VersionTLS10", "", "", TLS1_VERSION, nullptr, nullptr, nullptr },
        { "VersionTLS12", ECDSA_AES128, "", TLS1_2_VERSION, "ECDHE-ECDSA-AES128-GCM-SHA256", nullptr,
                nullptr },
        { "VersionTLS12", RSA_AES256 ", " ECDSA_AES128 " ", "", TLS1_2_VERSION,
                "ECDHE-RSA-AES256-GCM-SHA384:ECDHE-ECDSA-AES128-GCM-SHA256", nullptr, nullptr },
        { "VersionTLS12", "TLS_AES_128_GCM_SHA256," ECDSA_AES128, "", TLS1_2_VERSION,
                "ECDHE-ECDSA-AES128-GCM-SHA256", nullptr, nullptr },
        { "VersionTLS12", "TLS_AES_128_GCM_SHA256", "", TLS1_3_VERSION, nullptr, nullptr, nullptr },
        { "VersionTLS12", "TLS_RSA_WITH_RC4_128_SHA," ECDSA_AES128 ",TLS_RSA_WITH_3DES_EDE_CBC_SHA", "",
                TLS1_2_VERSION, "ECDHE-ECDSA-AES128-GCM-SHA256", nullptr,
                "TLS_RSA_WITH_RC4_128_SHA,TLS_RSA_WITH_3DES_EDE_CBC_SHA" },
        { "VersionTLS12", NO_CIPHER "," ECDSA_AES128, "", TLS1_2_VERSION, "ECDHE-ECDSA-AES128-GCM-SHA256",
                nullptr, NO_CIPHER },
        { "VersionTLS12", NO_CIPHER ",TLS_AES_128_GCM_SHA256", "", TLS1_3_VERSION, nullptr, nullptr,
                NO_CIPHER },
        { "VersionTLS12", "TLS_RSA_WITH_AES_128_GCM_SHA256", "", TLS1_2_VERSION, "AES128-GCM-SHA256", nullptr,
                nullptr },
        { "", ECDSA_AES128, "", TLS1_3_VERSION, nullptr, nullptr, nullptr },
        { "VersionTLS13", "TLS_RSA_WITH_RC4_128_SHA", "65000,29", TLS1_3_VERSION, nullptr, "x25519",
                "65000" },
        { "", "", "29,23", TLS1_3_VERSION, nullptr, "x25519:secp256r1", nullptr },
        { "", "", "25, 24", TLS1_3_VERSION, nullptr, "secp521r1:secp384r1", nullptr },
        { "", "", "30", TLS1_3_VERSION, nullptr, "x448", nullptr },
        { "VersionTLS12",
                "TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305,TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256", "",
                TLS1_2_VERSION, "ECDHE-RSA-CHACHA20-POLY1305:ECDHE-ECDSA-CHACHA20-POLY1305", nullptr,
                nullptr },
        { "", "", "65000,29", TLS1_3_VERSION, nullptr, "x25519", "65000" },
        { "VersionTLS12", "TLS_RSA_WITH_RC4_128_SHA," ECDSA_AES128, "65000,29", TLS1_2_VERSION,
                "ECDHE-ECDSA-AES128-GCM-SHA256", "x25519", "TLS_RSA_WITH_RC4_128_SHA,65000" },
};

TEST(translates_go_names_to_openssl, .rows = ARRAY_LEN(good_cases))
{
        struct err e = {};
        struct tlsopt o;
        SSL_CTX *ctx;

        ck_assert_msg(
                tlsopt_parse(&o, good_cases[_i].min, good_cases[_i].ciphers, good_cases[_i].curves, &e) == 0,
                "%s", e.text);
        ck_assert_int_eq(o.min_version, good_cases[_i].version);
        ck_assert_pstr_eq(o.ciphers, good_cases[_i].want_ciphers);
        ck_assert_pstr_eq(o.groups, good_cases[_i].want_groups);
        ck_assert_pstr_eq(o.skipped, good_cases[_i].want_skipped);

        ctx = SSL_CTX_new(TLS_server_method()); /* OpenSSL must accept every translated name. */
        ck_assert_int_eq(SSL_CTX_set_min_proto_version(ctx, o.min_version), 1);
        if (o.ciphers)
                ck_assert_int_eq(SSL_CTX_set_cipher_list(ctx, o.ciphers), 1);
        if (o.groups)
                ck_assert_int_eq(SSL_CTX_set1_groups_list(ctx, o.groups), 1);
        SSL_CTX_free(ctx);
        tlsopt_fini(&o);
        tlsopt_fini(&o);
}

static const struct {
        const char *min, *ciphers, *curves, *message;
} bad_cases[] = {
        { "TLS12", "", "", "TLS version \"TLS12\" is unknown; use VersionTLS12 or VersionTLS13" },
        { "versiontls12", "", "",
                "TLS version \"versiontls12\" is unknown; use VersionTLS12 or VersionTLS13" },
        { "VersionTLS13", "nonsense", "",
                "cipher suite \"nonsense\" is unknown; use IANA names in --tls-cipher-suites" },
        { "VersionTLS12", "nonsense", "",
                "cipher suite \"nonsense\" is unknown; use IANA names in --tls-cipher-suites" },
        { "VersionTLS12", "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA25", "",
                "cipher suite \"TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA25\" is unknown; use IANA names in --tls-cipher-suites" },
        { "VersionTLS12", ECDSA_AES128 ",", "",
                "cipher suite \"\" is unknown; use IANA names in --tls-cipher-suites" },
        { "VersionTLS12", "TLS_RSA_WITH_RC4_128_SHA", "",
                "none of these cipher suites is available: TLS_RSA_WITH_RC4_128_SHA" },
        { "VersionTLS12", NO_CIPHER, "", "none of these cipher suites is available: " NO_CIPHER },
        { "VersionTLS12", UNUSABLE, "", "none of these cipher suites is available: " UNUSABLE },
        { "", "", "X25519", "curve \"X25519\" is not a number from 1 to 65535" },
        { "", "", "0", "curve \"0\" is not a number from 1 to 65535" },
        { "", "", "-1", "curve \"-1\" is not a number from 1 to 65535" },
        { "", "", "65536", "curve \"65536\" is not a number from 1 to 65535" },
        { "", "", "99999999999999999999", "curve \"99999999999999999999\" is not a number from 1 to 65535" },
        { "", "", "23,", "curve \"\" is not a number from 1 to 65535" },
        { "", "", "29,23,29", "curve 29 is given twice" },
        { "", "", "65000,65000", "curve 65000 is given twice" },
        { "", "", "65000", "none of these curves is available: 65000" },
};

TEST(rejects_invalid_flags, .rows = ARRAY_LEN(bad_cases))
{
        struct tlsopt o = { .min_version = 42 };
        struct err e = {};

        ck_assert_int_eq(tlsopt_parse(&o, bad_cases[_i].min, bad_cases[_i].ciphers, bad_cases[_i].curves, &e),
                -EINVAL);
        ck_assert_str_eq(e.text, bad_cases[_i].message);
        ck_assert_int_eq(o.min_version, 42);
}

/* MetalLB's help gives this hybrid group as its example. */
TEST(group_is_available_if_openssl_has_it)
{
        struct tlsopt o = {};

        ck_assert_int_eq(tlsopt_parse(&o, "", "", "4588,29", nullptr), 0);
        ck_assert_str_eq(o.groups, OpenSSL_version_num() >= 0x30500000 ? "X25519MLKEM768:x25519" : "x25519");
        tlsopt_fini(&o);
}

UNIT_MAIN();
