/* SPDX-License-Identifier: Apache-2.0 */
/* Tests for cert and cert_objects: generating, validating and renewing certificates, and the Kubernetes
 * objects that store them. The openssl command serves as an independent check. */
#include "controller/webhook/cert.h"

#include <check.h>
#include <errno.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "controller/webhook/cert_objects.h"
#include "test/lib/files.h"
#include "test/lib/kube/objects.h"
#include "test/lib/unit.h"

#define DNS "metallb-webhook-service.metallb-system.svc"
constexpr int NOW = 1800000000;
constexpr int DAY = 86400;
constexpr int64_t YEAR = 365LL * DAY;

static const struct cert_params params = { .dns = DNS, .now_s = NOW, .lifetime_s = YEAR };

/* One certificate set shared by all tests, because key generation is slow. */
static struct cert_set initial;

static struct cert_result validate_at(const struct cert_set *s, int64_t now_s)
{
        struct cert_params t = params;
        struct cert_result v;

        t.now_s = now_s;
        cert_validate(&v, s, &t);
        return v;
}

/* Runs a command whose arguments are separated by single spaces, and returns its exit code. */
static int run_command(const char *command)
{
        CLEANUP(freep) char *copy = strdup(command);
        char *argv[32], *remaining = copy;
        size_t n = 0;
        int status;
        pid_t pid;

        while (remaining && n < ARRAY_LEN(argv) - 1)
                argv[n++] = strsep(&remaining, " ");
        argv[n] = nullptr;
        pid = fork();
        if (pid == 0) {
                if (freopen("/dev/null", "w", stdout) && freopen("/dev/null", "w", stderr))
                        execvp(argv[0], argv);
                _exit(127);
        }
        ck_assert_int_eq(waitpid(pid, &status, 0), pid);
        return WIFEXITED(status) ? WEXITSTATUS(status) : 128;
}

TEST(openssl_verifies_generated_certs)
{
        char dir[] = "/tmp/check_cert.XXXXXX", command[256];

        ck_assert_ptr_nonnull(mkdtemp(dir));
        ck_assert_int_eq(chdir(dir), 0);
        files_write("ca.crt", initial.ca_crt);
        files_write("tls.crt", initial.tls_crt);
        files_write("tls.key", initial.tls_key);
        (void)snprintf(command, sizeof(command),
                "openssl verify -x509_strict -purpose sslserver -verify_hostname %s -attime %lld -CAfile ca.crt tls.crt",
                DNS, (long long)NOW);
        ck_assert_int_eq(run_command(command), 0);
        (void)snprintf(command, sizeof(command),
                "openssl verify -verify_hostname other.svc -attime %lld -CAfile ca.crt tls.crt",
                (long long)NOW);
        ck_assert_int_ne(run_command(command), 0);
        ck_assert_int_eq(run_command("openssl rsa -in tls.key -check -noout"), 0);
        for (size_t i = 0; i < 3; i++)
                ck_assert_int_eq(unlink((const char *[]){ "ca.crt", "tls.crt", "tls.key" }[i]), 0);
        ck_assert_int_eq(chdir("/"), 0);
        ck_assert_int_eq(rmdir(dir), 0);
}

TEST(generates_pkcs1_keys_and_one_ca)
{
        /* PKCS#1, the format that upstream MetalLB reads. */
        ck_assert_ptr_nonnull(strstr(initial.ca_key, "BEGIN RSA PRIVATE KEY"));
        ck_assert_ptr_nonnull(strstr(initial.tls_key, "BEGIN RSA PRIVATE KEY"));
        /* The bundle holds only one CA. */
        ck_assert_ptr_null(strstr(strstr(initial.ca_crt, "END CERT"), "BEGIN CERT"));
}

static const struct {
        const char *name;
        int64_t now_s;
        enum cert_renewal renewal;
        bool usable;
} time_cases[] = {
        { "at once", NOW, CERT_RENEW_NONE, true },
        { "an hour before", NOW - 3600, CERT_RENEW_NONE, true },
        { "more than that", NOW - 3601, CERT_RENEW_ALL, false },
        { "nine months", NOW + YEAR * 3 / 4 - 1, CERT_RENEW_NONE, true },
        { "a quarter left", NOW + YEAR * 3 / 4, CERT_RENEW_LEAF, true },
        { "the last second", NOW + YEAR - 1, CERT_RENEW_LEAF, true },
        { "over", NOW + YEAR, CERT_RENEW_LEAF, false },
        { "of the CA, a quarter", NOW + 10 * YEAR - YEAR / 4, CERT_RENEW_ALL, false },
        { "the CA is over", NOW + 10 * YEAR, CERT_RENEW_ALL, false },
};

TEST(renewal_follows_validity_period, .rows = ARRAY_LEN(time_cases))
{
        struct cert_result v;

        v = validate_at(&initial, time_cases[_i].now_s);
        ck_assert_msg(v.renewal == time_cases[_i].renewal && v.is_usable == time_cases[_i].usable,
                "%s: %d %d (%s)", time_cases[_i].name, v.renewal, v.is_usable, v.reason);
        ck_assert_int_eq(v.not_after_s, NOW + YEAR);
        if (v.renewal == CERT_RENEW_NONE)
                ck_assert_int_eq(v.renew_at_s, NOW + YEAR * 3 / 4);
        ck_assert_int_eq(v.reason[0] == '\0', v.renewal == CERT_RENEW_NONE);
}

TEST(reason_names_the_end_of_the_validity_period)
{
        struct cert_set renewed = {};
        struct cert_params later = params;

        ck_assert_str_eq(validate_at(&initial, NOW - DAY).reason, "the CA is not valid yet");
        ck_assert_str_eq(validate_at(&initial, NOW + 10 * YEAR - DAY).reason, "the CA expires soon");
        ck_assert_str_eq(validate_at(&initial, NOW + 10 * YEAR).reason, "the CA has expired");
        ck_assert_str_eq(validate_at(&initial, NOW + YEAR - DAY).reason, "the certificate expires soon");
        ck_assert_str_eq(validate_at(&initial, NOW + YEAR).reason, "the certificate has expired");
        later.now_s += DAY;
        ck_assert_int_eq(cert_generate(&renewed, &initial, CERT_RENEW_LEAF, &later, 2), 0);
        ck_assert_str_eq(validate_at(&renewed, NOW).reason, "the certificate is not valid yet");
        cert_set_fini(&renewed);
}

TEST(invalid_sets_require_renewal)
{
        char empty[] = "", garbage[] = "x", truncated[] = "-----BEGIN CERTIFICATE-----\nMIIC";
        struct cert_set other = {};
        struct cert_params other_params = params;

        other_params.dns = "other.svc";
        ck_assert_int_eq(cert_generate(&other, nullptr, CERT_RENEW_ALL, &other_params, 1), 0);
        {
                const struct {
                        const char *name;
                        struct cert_set s;
                        enum cert_renewal renewal;
                        bool usable;
                } rows[] = {
                        { "nothing", {}, CERT_RENEW_ALL, false },
                        { "empty texts", { empty, empty, empty, empty }, CERT_RENEW_ALL, false },
                        { "rubbish", { garbage, garbage, garbage, garbage }, CERT_RENEW_ALL, false },
                        { "no CA key", { initial.ca_crt, nullptr, initial.tls_crt, initial.tls_key },
                                CERT_RENEW_ALL, true },
                        { "other CA key", { initial.ca_crt, other.ca_key, initial.tls_crt, initial.tls_key },
                                CERT_RENEW_ALL, true },
                        { "no leaf", { initial.ca_crt, initial.ca_key, nullptr, nullptr }, CERT_RENEW_LEAF,
                                false },
                        { "no leaf key", { initial.ca_crt, initial.ca_key, initial.tls_crt, nullptr },
                                CERT_RENEW_LEAF, false },
                        { "other leaf key",
                                { initial.ca_crt, initial.ca_key, initial.tls_crt, other.tls_key },
                                CERT_RENEW_LEAF, false },
                        { "cut leaf", { initial.ca_crt, initial.ca_key, truncated, initial.tls_key },
                                CERT_RENEW_LEAF, false },
                        { "other name", other, CERT_RENEW_LEAF, false },
                        { "other CA", { other.ca_crt, other.ca_key, initial.tls_crt, initial.tls_key },
                                CERT_RENEW_LEAF, false },
                        { "leaf as CA",
                                { initial.tls_crt, initial.tls_key, initial.tls_crt, initial.tls_key },
                                CERT_RENEW_ALL, false },
                        { "CA as leaf", { initial.ca_crt, initial.ca_key, initial.ca_crt, initial.ca_key },
                                CERT_RENEW_LEAF, false },
                };
                for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
                        struct cert_result v = validate_at(&rows[i].s, NOW);

                        ck_assert_msg(v.renewal == rows[i].renewal && v.is_usable == rows[i].usable,
                                "%s: %d %d (%s)", rows[i].name, v.renewal, v.is_usable, v.reason);
                }
        }
        cert_set_fini(&other);
}

TEST(renews_leaf)
{
        CLEANUP(cert_set_fini) struct cert_set s = {};
        struct cert_params t = params;
        struct cert_result v;

        t.now_s = NOW + 300 * DAY;
        ck_assert_int_eq(cert_generate(&s, &initial, CERT_RENEW_LEAF, &t, 7), 0);
        ck_assert_str_eq(s.ca_crt, initial.ca_crt);
        ck_assert_str_eq(s.ca_key, initial.ca_key);
        ck_assert_str_ne(s.tls_crt, initial.tls_crt);
        v = validate_at(&s, t.now_s);
        ck_assert_int_eq(v.renewal, CERT_RENEW_NONE);
        ck_assert(v.is_usable);
}

/* The manifests of MetalLB 0.14.3 use a different name for the webhook Service than all other releases. */
TEST(supports_second_dns_name)
{
        static const struct {
                const char *alt_dns;
                enum cert_renewal renewal; /* The renewal required for a certificate that lacks alt_dns. */
        } rows[] = { { DNS, CERT_RENEW_NONE }, { "webhook-service.metallb-system.svc", CERT_RENEW_LEAF },
                { "no name,IP:1.2.3.4", CERT_RENEW_NONE } };

        for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
                CLEANUP(cert_set_fini) struct cert_set s = {};
                struct cert_params t = params;
                struct cert_result v;

                (void)snprintf(t.alt_dns, sizeof(t.alt_dns), "%s", rows[i].alt_dns);
                cert_validate(&v, &initial, &t);
                ck_assert_msg(v.renewal == rows[i].renewal && v.is_usable == (v.renewal == CERT_RENEW_NONE),
                        "%s: %s", t.alt_dns, v.reason);
                ck_assert_int_eq(cert_generate(&s, &initial, CERT_RENEW_LEAF, &t, 7), 0);
                cert_validate(&v, &s, &t);
                ck_assert_int_eq(v.renewal, CERT_RENEW_NONE);
                /* The certificate is also valid for the primary name alone. */
                ck_assert_int_eq(validate_at(&s, NOW).renewal, CERT_RENEW_NONE);
        }
}

/* After a CA rotation, the new bundle trusts both the old and the new leaf. This covers the time until all
 * clients have the new bundle and all replicas serve the new leaf. */
TEST(renews_ca)
{
        CLEANUP(cert_set_fini) struct cert_set s = {}, third = {};
        struct cert_set mixed;
        struct cert_params t = params;
        struct cert_result v;

        t.now_s = NOW + 100;
        ck_assert_int_eq(cert_generate(&s, &initial, CERT_RENEW_ALL, &t, 7), 0);
        ck_assert_ptr_nonnull(strstr(s.ca_crt, initial.ca_crt)); /* The old CA follows the new one. */
        ck_assert_ptr_ne(strstr(s.ca_crt, initial.ca_crt), s.ca_crt);
        ck_assert_int_eq(validate_at(&s, t.now_s).renewal, CERT_RENEW_NONE);
        mixed = (struct cert_set){ s.ca_crt, s.ca_key, initial.tls_crt, initial.tls_key };
        v = validate_at(&mixed, t.now_s);
        ck_assert(v.is_usable);
        ck_assert_int_eq(v.renewal, CERT_RENEW_LEAF);
        ck_assert(cert_is_trusted(s.ca_crt, initial.tls_crt, t.now_s) &&
                cert_is_trusted(s.ca_crt, s.tls_crt, t.now_s));
        ck_assert(!cert_is_trusted(initial.ca_crt, s.tls_crt, t.now_s) &&
                !cert_is_trusted("", s.tls_crt, t.now_s));
        /* A bundle never holds more than two CAs. */
        ck_assert_int_eq(cert_generate(&third, &s, CERT_RENEW_ALL, &t, 8), 0);
        ck_assert_ptr_null(strstr(third.ca_crt, initial.ca_crt));
        cert_set_fini(&third);
        t.now_s = NOW + 11 * YEAR; /* An expired CA is left out of the bundle. */
        ck_assert_int_eq(cert_generate(&third, &initial, CERT_RENEW_ALL, &t, 8), 0);
        ck_assert_ptr_null(strstr(third.ca_crt, initial.ca_crt));
}

/* A leaf certificate never expires later than its CA. */
TEST(leaf_expires_with_ca)
{
        CLEANUP(cert_set_fini) struct cert_set s = {};
        struct cert_params t = params;

        t.now_s = NOW + 10 * YEAR - 10 * DAY;
        ck_assert_int_eq(cert_generate(&s, &initial, CERT_RENEW_LEAF, &t, 7), 0);
        ck_assert_int_eq(validate_at(&s, t.now_s).not_after_s, NOW + 10 * YEAR);
}

TEST(rejects_invalid_name_or_ca)
{
        static const char *const names[] = { "", "a,IP:1.2.3.4", "a b", "a\nb", "*" };
        CLEANUP(cert_set_fini) struct cert_set s = {};
        struct cert_set bad = { (char[]){ "x" }, (char[]){ "y" }, nullptr, nullptr };
        struct cert_params t = params;

        for (size_t i = 0; i < ARRAY_LEN(names); i++) {
                t.dns = names[i];
                ck_assert_int_eq(cert_generate(&s, nullptr, CERT_RENEW_ALL, &t, 1), -EINVAL);
        }
        ck_assert_int_eq(cert_generate(&s, &bad, CERT_RENEW_LEAF, &params, 1), -EINVAL);
        ck_assert_ptr_null(s.ca_crt);
}

/* ---- Kubernetes objects ---- */

static cJSON *parsed(const struct buf *b)
{
        cJSON *tree = nullptr;

        ck_assert_msg(json_parse(&tree, b->p, b->len) == 0, "%s", b->p);
        return tree;
}

TEST(secret_round_trip)
{
        CLEANUP(buf_fini) struct buf patch = {}, create = {};
        CLEANUP(object_freep) struct object *o = nullptr;
        CLEANUP(json_deletep) cJSON *p = nullptr, *c = nullptr;
        struct cert_set back;

        cert_objects_secret_body(&patch, "ns", "name", "77", &initial);
        p = parsed(&patch);
        ck_assert_str_eq(json_str_at(p, "metadata.resourceVersion", ""), "77");
        ck_assert_int_eq(cJSON_GetArraySize(json_at(p, "metadata")), 1);
        ck_assert_int_eq(cJSON_GetArraySize(json_at(p, "data")), 4);
        ck_assert_int_eq(cJSON_GetArraySize(p), 2); /* The patch contains no other fields. */
        cert_objects_secret_body(&create, "ns", "name", nullptr, &initial);
        c = parsed(&create);
        ck_assert_str_eq(json_str_at(c, "kind", ""), "Secret");
        ck_assert_int_eq(cert_objects_secret_decode(&o, c), 0);
        ck_assert_str_eq(o->name, "name");
        back = cert_objects_secret_certs(o);
        ck_assert_str_eq(back.ca_crt, initial.ca_crt);
        ck_assert_str_eq(back.ca_key, initial.ca_key);
        ck_assert_str_eq(back.tls_crt, initial.tls_crt);
        ck_assert_str_eq(back.tls_key, initial.tls_key);
}

static const char *const malformed_secrets[] = { "", "'data':null", "'data':{}", "'data':5",
        "'data':{'ca.crt':''}", "'data':{'ca.crt':5}", "'data':{'ca.crt':'%%'}", "'data':{'ca.crt':'YQBi'}",
        "'data':{'ca.crt':'YQ'}" };

TEST(malformed_secret_data_is_absent, .rows = ARRAY_LEN(malformed_secrets))
{
        CLEANUP(object_freep)
        struct object *o = object_from(cert_objects_secret_decode, "{'metadata':{'name':'a'}%s%s}",
                *malformed_secrets[_i] ? "," : "", malformed_secrets[_i]);

        ck_assert_ptr_null(cert_objects_secret_certs(o).ca_crt);
        ck_assert_ptr_null(cert_objects_secret_certs(nullptr).ca_crt);
}

TEST(decodes_and_patches_ca_bundles)
{
        CLEANUP(object_freep)
        struct object *webhook_config = object_from(cert_objects_webhook_config_decode,
                "{'metadata':{'name':'h','resourceVersion':'5'},'webhooks':[{'name':'b','clientConfig':{'service':{}}},"
                "{'name':'a','clientConfig':{'caBundle':'Y2E='}}]}");
        CLEANUP(object_freep)
        struct object *crd = object_from(cert_objects_crd_decode,
                "{'metadata':{'name':'c','resourceVersion':'6'},'spec':{'conversion':{'strategy':'Webhook','webhook':{"
                "'clientConfig':{'caBundle':'Y2E='}}}}}");
        CLEANUP(object_freep)
        struct object *none = object_from(cert_objects_crd_decode,
                "{'metadata':{'name':'c'},'spec':{'conversion':{'strategy':'None'}}}");
        CLEANUP(object_freep)
        struct object *foreign_config = object_from(cert_objects_webhook_config_decode,
                "{'metadata':{'name':'h'},'webhooks':[{'name':'a','clientConfig':{}},"
                "{'name':'b','clientConfig':{'service':{'namespace':'there','name':'hook'}}}]}");
        CLEANUP(object_freep)
        struct object *foreign_crd = object_from(cert_objects_crd_decode,
                "{'metadata':{'name':'c'},'spec':{'conversion':{'strategy':'Webhook','webhook':{"
                "'clientConfig':{'service':{'namespace':'there'}}}}}}");
        CLEANUP(buf_fini) struct buf p = {}, q = {};

        ck_assert_int_eq(cert_objects_bundles_match(webhook_config, "ca"), 0);
        ck_assert_int_eq(cert_objects_bundles_match(crd, "ca"), 1);
        ck_assert_int_eq(cert_objects_bundles_match(crd, "cab"), 0);
        ck_assert_int_eq(cert_objects_bundles_match(crd, "c"), 0);
        ck_assert_int_eq(cert_objects_bundles_match(none, "ca"), 1);
        ck_assert_ptr_null(cert_objects_foreign_namespace(webhook_config, "here"));
        ck_assert_ptr_null(cert_objects_foreign_namespace(none, "here"));
        ck_assert_ptr_null(cert_objects_foreign_namespace(foreign_config, "there"));
        ck_assert_str_eq(cert_objects_foreign_namespace(foreign_config, "here"), "there");
        ck_assert_str_eq(cert_objects_foreign_namespace(foreign_crd, "here"), "there");
        ck_assert_str_eq(cert_objects_service_name(foreign_config, "there"), "hook");
        ck_assert_ptr_null(cert_objects_service_name(foreign_config, "here"));
        ck_assert_ptr_null(cert_objects_service_name(webhook_config, "here"));
        ck_assert_ptr_null(cert_objects_service_name(nullptr, "here"));
        cert_objects_webhook_config_patch(&p, webhook_config, "ca");
        ck_assert_str_eq(buf_str(&p),
                "{\"metadata\":{\"resourceVersion\":\"5\"},\"webhooks\":[{\"name\":\"b\",\"clientConfig\":{\"caBundle\":"
                "\"Y2E=\"}},{\"name\":\"a\",\"clientConfig\":{\"caBundle\":\"Y2E=\"}}]}");
        cert_objects_crd_patch(&q, crd, "ca");
        ck_assert_str_eq(buf_str(&q),
                "{\"metadata\":{\"resourceVersion\":\"6\"},\"spec\":{\"conversion\":{\"webhook\":{\"clientConfig\":{"
                "\"caBundle\":\"Y2E=\"}}}}}");
}

int main(void)
{
        int failed;

        /* Generate once, before the test processes are forked. */
        if (cert_generate(&initial, nullptr, CERT_RENEW_ALL, &params, 0x1234567890abcdef) < 0)
                return 1;
        failed = unit_main((struct unit_options){ .timeout_s = 60 });
        cert_set_fini(&initial);
        return failed;
}
