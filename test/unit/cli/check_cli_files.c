/* SPDX-License-Identifier: Apache-2.0 */
/* Tests for loading saved clusters and hand-written files: each error message must tell the user how to fix
 * the file. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/commands/commands.h"
#include "cli/input/fetch.h"
#include "common/diagnose/completeness.h"
#include "common/diagnose/model.h"
#include "test/unit/cli/fixture.h"

static int read_as(struct snapshot *s, const char *text, size_t len, bool to_apply, struct err *e)
{
        char path[] = "/tmp/check_explain_files.XXXXXX";
        CLEANUP(buf_fini) struct buf message = {};
        int fd = mkstemp(path), r;

        ck_assert_int_ge(fd, 0);
        ck_assert_int_eq(write(fd, text, len), (ssize_t)len);
        ck_assert_int_eq(close(fd), 0);
        r = fetch_from_file(s, path, to_apply, &(struct err){ .whole = &message });
        ck_assert_int_eq(unlink(path), 0);
        return r < 0 ? err_set(e, r, "%s", buf_str(&message) + strlen(path) + strlen(": ")) : r;
}

static int read_text(struct snapshot *s, const char *text, size_t len, struct err *e)
{
        return read_as(s, text, len, false, e);
}

#define OBJECT(name) "apiVersion: v1\nkind: Node\nmetadata: {name: " name "}\n"

static const struct {
        const char *text, *message;
} malformed_cases[] = {
        { OBJECT("a") OBJECT("b"),
                "line 4: a second object begins here: put a line \"---\" between two objects" },
        { "---\n" OBJECT("a") "---\n" OBJECT("b") "kind: Node\n",
                "line 9: a second object begins here: put a line \"---\" between two objects" },
        { "a: 1\nb:\n  c: 1\n  c: 2\n", "line 3: key \"c\" appears twice in the mapping" },
        { OBJECT("a") "# f\xfcr alle\n", "byte 50: invalid leading UTF-8 octet" },
        { "a: 1\nb: \x1b[0m\n", "byte 9: control characters are not allowed" },
        { " {\"items\": [\n{\"kind\":\n",
                "line 3: while parsing a flow node, did not find expected node content" },
        { "{\"kind\": \"Node\"}\n{kind: Node}\n",
                "line 2: did not find expected <document start>: put a line \"---\" between two objects" },
        { "a: b: c\n", "line 1: mapping values are not allowed in this context" },
        { "a:\n\tb: 1\n", "line 2: indented with a tab: use spaces" },
        { "a: 1\nb: {{ .Values.b }}\n", "line 2: this is a template: render it first (helm template)" },
};

TEST(parse_errors_are_explained, .rows = ARRAY_LEN(malformed_cases))
{
        struct snapshot s = SNAPSHOT_INIT;
        const char *text = malformed_cases[_i].text;
        struct err e = {};

        ck_assert_int_eq(read_text(&s, text, strlen(text), &e), ERR_MALFORMED);
        ck_assert_str_eq(e.text, malformed_cases[_i].message);
        snapshot_fini(&s);
}

#define NBSP      "\xc2\xa0"
#define POOL_HEAD "apiVersion: metallb.io/v1beta1\nkind: IPAddressPool\nmetadata:\n  name: a\n"
#define POOL_FILE POOL_HEAD "spec:\n  addresses: [10.0.0.0/28]\n"
#define SOPS      "sops: {mac: 'ENC[AES256_GCM,data:x]', version: 3.9.0}\n"
#define ENCRYPTED \
        "the file is encrypted with SOPS: decrypt it first (sops -d FILE | kubectl metallb plan -f -)"
#define NO_OBJECT \
        "this is not a Kubernetes object, because it has no kind: render Helm values with `helm template`, and keep other files out of the directory"
#define NBSP_IN(line) \
        "line " line " contains a no-break space (U+00A0), which YAML reads as text: type ordinary spaces"
#define FENCE(line) "line " line ": this is a Markdown code fence: keep only the lines between the fences"
#define SHELL(line) "line " line ": this is part of a shell command: keep only the YAML"

static const struct {
        const char *text, *message; /* message is "" if the file is accepted. */
} pasted_cases[] = {
        { "apiVersion: ENC[AES256_GCM,data:x]\nkind: ENC[AES256_GCM,data:y]\n" SOPS, ENCRYPTED },
        { POOL_HEAD "spec:\n  addresses: ['ENC[AES256_GCM,data:x]']\n" SOPS, ENCRYPTED },
        { "apiVersion: v1\nkind: Service\nmetadata: {name: a}\n" SOPS, ENCRYPTED },
        { "apiVersion: v1\nkind: Namespace\nmetadata: {name: a}\n" SOPS, ENCRYPTED },
        { "password: ENC[AES256_GCM,data:x]\n" SOPS, ENCRYPTED },
        /* The plan does not depend on a Secret. */
        { "apiVersion: v1\nkind: Secret\nmetadata: {name: a}\n" SOPS, "" },
        { "speaker:\n  frr: {enabled: false}\n", NO_OBJECT },
        { "apiVersion: v2\nname: chart\n", NO_OBJECT },
        { POOL_HEAD "spec:\n" NBSP NBSP "addresses: [10.0.0.0/28]\n", NBSP_IN("6") },
        { POOL_FILE "  autoAssign:" NBSP "false\n", NBSP_IN("7") },
        { POOL_FILE "  autoAssign: false" NBSP "\n", NBSP_IN("7") },
        { POOL_HEAD "spec:\n  addresses:\n  -" NBSP "10.0.0.0/28\n", NBSP_IN("7") },
        /* This parses, but the Service has no annotations. */
        { "apiVersion: v1\nkind: Service\nmetadata:\n  name: a\n " NBSP NBSP "annotations: {}\n",
                NBSP_IN("5") },
        { "apiVersion: v1\nkind: Service\nmetadata:\n" NBSP " name: a\n", NBSP_IN("4") },
        { "\xe2\x80\x8b" POOL_FILE,
                "line 1 contains a zero-width space (U+200B), which YAML reads as text: type ordinary spaces" },
        { POOL_HEAD "  annotations: {a: b" NBSP "c}\nspec:\n  addresses: [10.0.0.0/28]\n", "" },
        { "# a" NBSP "b\n" POOL_HEAD "  annotations: {a: 'b" NBSP "c', d: \"" NBSP "\"}\n",
                "IPAddressPool a would be rejected: spec is missing" },
        { "```yaml\n" POOL_FILE "```\n", FENCE("1") },
        { POOL_FILE "```\n", FENCE("7") },
        { "Apply this:\n\n~~~yaml\n" POOL_FILE "~~~\n", FENCE("3") },
        { "cat <<EOF | kubectl apply -f -\n" POOL_FILE "EOF\n", SHELL("1") },
        { "{\n  // mine\n  \"kind\": \"IPAddressPool\"\n}\n",
                "line 2: this is a comment, which JSON does not allow: remove it" },
        { "apiVersion: metallb.io/v1beta1\nkind: IPADDRESSPOOL\nmetadata: {name: a}\n",
                "IPADDRESSPOOL a would be rejected: unknown kind (IPAddressPool?)" },
        { POOL_HEAD "  annotations:\n    a: |\n      // b\n",
                "IPAddressPool a would be rejected: spec is missing" },
        { POOL_FILE "EOF\n", SHELL("7") },
        { "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\ndata:\n  README: |\n    ```\n    a" NBSP
          "b\n",
                "" },
};

TEST(files_to_apply_name_the_cause, .rows = ARRAY_LEN(pasted_cases))
{
        struct snapshot s = SNAPSHOT_INIT;
        const char *text = pasted_cases[_i].text, *message = pasted_cases[_i].message;
        struct err e = {};

        ck_assert_msg((read_as(&s, text, strlen(text), true, &e) == 0) == (message[0] == '\0'), "%s", e.text);
        ck_assert_str_eq(e.text, message);
        snapshot_fini(&s);
}

/* Running `kubectl get -o json` once per kind produces concatenated JSON documents. */
TEST(concatenated_json_is_accepted)
{
        static const char text[] =
                "{\"kind\": \"List\", \"apiVersion\": \"v1\", \"items\": ["
                "{\"apiVersion\": \"v1\", \"kind\": \"Node\", \"metadata\": {\"name\": \"a\"}}]}\n"
                "{\"apiVersion\": \"v1\", \"kind\": \"Node\", \"metadata\": {\"name\": \"b\"}}\n";
        struct snapshot s = SNAPSHOT_INIT;
        struct err e = {};

        ck_assert_msg(read_text(&s, text, sizeof(text) - 1, &e) == 0, "%s", e.text);
        ck_assert_uint_eq(s.lists[SNAP_NODE].n, 2);
        snapshot_fini(&s);
}

/* NUL bytes occur in UTF-16 without a byte order mark, and in corrupted files. */
TEST(nul_byte_is_rejected)
{
        struct snapshot s = SNAPSHOT_INIT;
        struct err e = {};

        ck_assert_int_eq(read_text(&s, "a\0:\0 \0", 6, &e), ERR_MALFORMED);
        ck_assert_str_eq(e.text, "byte 2: control characters are not allowed");
        snapshot_fini(&s);
}

TEST(oversized_yaml_suggests_json)
{
        size_t len = FETCH_FILE_MAX / 10 + 1;
        CLEANUP(freep) char *text = malloc(len);
        struct snapshot s = SNAPSHOT_INIT;
        struct err e = {};

        ck_assert_ptr_nonnull(text);
        memset(text, '#', len);
        ck_assert_int_eq(read_text(&s, text, len, &e), ERR_TOO_BIG);
        ck_assert_str_eq(e.text, "not valid JSON, and too large for YAML: save it again with -o json");
        snapshot_fini(&s);
}

/* ---- Files that parse but are incomplete ---- */

static const char *const truncated_files[] = {
        "apiVersion: v1\nitems:\n- apiVersion: v1\n  kind: Node\n  metadata: {name: a}\n- apiVersion: v1\n",
};

TEST(truncated_file_is_rejected, .rows = ARRAY_LEN(truncated_files))
{
        struct snapshot s = SNAPSHOT_INIT;
        struct err e = {};

        ck_assert_int_eq(read_text(&s, truncated_files[_i], strlen(truncated_files[_i]), &e), -ENODATA);
        ck_assert_str_eq(e.text, "the file is truncated");
        snapshot_fini(&s);
}

static const struct {
        const char *text, *file, *message; /* message is nullptr if the file is complete enough. */
} incomplete_cases[] = {
        { "", "now.yaml", "now.yaml contains no Service and no Node" },
        { "error: the server is gone\n", "now.yaml", "now.yaml contains no Service and no Node" },
        { POOL("lan", ""), nullptr, "the files contain no Service and no Node" },
        { NODE(META("n1")) "---\n{apiVersion: v1, kind: ServiceList, items: []}\n", "now.yaml",
                "now.yaml contains no Service" },
        { SERVICE("web", "", ""), "now.yaml", "now.yaml contains no Node" },
        { SERVICE("web", "", "") NODE(META("n1")), "now.yaml", nullptr },
};

TEST(dump_requires_services_and_nodes, .rows = ARRAY_LEN(incomplete_cases))
{
        struct snapshot s = SNAPSHOT_INIT;
        const char *message = incomplete_cases[_i].message;
        struct err e = {};
        int r;

        ck_assert_int_eq(read_text(&s, incomplete_cases[_i].text, strlen(incomplete_cases[_i].text), &e), 0);
        r = completeness_check_cluster(&s, ~0u, incomplete_cases[_i].file, &e);
        ck_assert_int_eq(r, message ? -ENODATA : 0);
        ck_assert_str_eq(e.text, message ? message : "");
        snapshot_fini(&s);
}

/* A dump without pools is valid, unless a Service has an IP that was allocated from a pool. */
TEST(dump_requires_pools_only_if_referenced)
{
        struct snapshot s = SNAPSHOT_INIT;
        struct err e = {};

        s.from_files = true;
        fixture_add_yaml(&s, SERVICE("web", "", ""));
        ck_assert_int_eq(completeness_check_pools(&s, &e), 0);
        fixture_add_yaml(&s,
                "{apiVersion: v1, kind: Service, metadata: {name: a, annotations: {metallb.io/ip-allocated-from-pool: x}}}");
        ck_assert_int_eq(completeness_check_pools(&s, &e), -ENODATA);
        ck_assert_str_eq(e.text, "the files contain no IPAddressPool, but a has an IP from \"x\"");
        snapshot_fini(&s);
}

static const struct {
        const char *objects, *summary;
} missing_kind_cases[] = {
        { SERVICE("web", INGRESS_IP("192.168.1.240"), "") NODE(META("n1")),
                "192.168.1.240 is not announced: the files contain no IPAddressPool" },
        { SERVICE("web", "", "") NODE(META("n1")), "no external IP: the files contain no IPAddressPool" },
        { SERVICE("web", INGRESS_IP("192.168.1.240"), "") NODE(META("n1")) ENDPOINTSLICE("{nodeName: n1}")
                        POOL("lan", "addresses: [192.168.1.0/24]"),
                "192.168.1.240 is not announced: the files contain no L2Advertisement" },
};

TEST(missing_kinds_are_attributed_to_the_files, .rows = ARRAY_LEN(missing_kind_cases))
{
        struct snapshot s = SNAPSHOT_INIT;
        struct diagnose_result v;
        struct model m;

        s.from_files = true;
        fixture_add_yaml(&s, missing_kind_cases[_i].objects);
        snapshot_seal(&s);
        ck_assert_int_eq(model_init(&m, &s), 0);
        ck_assert_int_eq(diagnose_service(&v, &m, model_find_service(&m, "shop", "web")), 0);
        ck_assert_str_eq(diagnose_summary(&m, &v), missing_kind_cases[_i].summary);
        model_fini(&m);
        snapshot_fini(&s);
}

TEST(missing_l2status_is_noted_only_when_relevant)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(256);
        struct snapshot s = SNAPSHOT_INIT;

        s.from_files = true;
        fixture_add_yaml(&s, SERVICE("web", "", ""));
        /* No Service has an IP to announce. */
        ck_assert_ptr_null(cli_missing_data_note(a, &s, ~0u, SNAP_L2STATUS));
        fixture_add_yaml(&s, SERVICE("dns", INGRESS_IP("192.168.1.240"), ""));
        /* The command does not use this kind. */
        ck_assert_ptr_null(cli_missing_data_note(a, &s, 1u << SNAP_POOL, SNAP_L2STATUS));
        ck_assert_str_eq(cli_missing_data_note(a, &s, ~0u, SNAP_L2STATUS),
                "the files contain no ServiceL2Status: either no node announces a Service, or these objects were not saved");
        snapshot_fini(&s);
}

UNIT_MAIN();
