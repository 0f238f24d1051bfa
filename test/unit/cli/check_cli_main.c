/* SPDX-License-Identifier: Apache-2.0 */
/* End-to-end tests of the CLI on files: they check the output and the exit code. */
#include "cli/cli.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdio_ext.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/buf.h"
#include "test/lib/files.h"
#include "test/unit/cli/fixture.h"

constexpr int ARGS_MAX = 16;
constexpr int OUT_MAX = 65536;

/* A second Service called "web", in the namespace "services". It is appended to the saved cluster. */
#define SERVICES \
        "---\napiVersion: v1\nkind: Service\nmetadata: {name: web, namespace: services}\nspec: {type: ClusterIP}\n"

/* A BGPPeer and an L2Advertisement of other API groups. MetalLB's L2Advertisement is also called "ad". */
#define OTHER_API_GROUPS \
        "---\napiVersion: projectcalico.org/v3\nkind: BGPPeer\nmetadata: {name: router}\nspec: {peerIP: 192.0.2.1}\n" \
        "---\napiVersion: other.example/v1\nkind: L2Advertisement\nmetadata: {name: ad, namespace: metallb-system}\n" \
        "spec: {ipAddressPools: [none]}\n"

#define SAVE \
        ": save the cluster with `kubectl get -A -o yaml svc,endpointslices,nodes,ns,ipaddresspools.metallb.io," \
        "l2advertisements.metallb.io,servicel2statuses.metallb.io,configurationstates.metallb.io," \
        "bgppeers.metallb.io,bgpadvertisements.metallb.io`\n"

static void write_file(const char *name, const char *text)
{
        int fd = open(name, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);

        ck_assert_int_ge(fd, 0);
        ck_assert_int_eq(write(fd, text, strlen(text)), (ssize_t)strlen(text));
        ck_assert_int_eq(close(fd), 0);
}

/* Runs the CLI with the arguments in @line, captures stdout and stderr in @out, and returns the exit code. */
static int run(const char *program, const char *line, char out[static OUT_MAX])
{
        char copy[2048], *argv[ARGS_MAX] = { copy }, *rest = copy, *arg;
        int argc = 1, saved[2] = { dup(1), dup(2) }, r, fd;
        ssize_t n;

        memcpy(copy, line, strlen(line) + 1);
        while ((arg = strsep(&rest, " ")))
                argv[argc++] = arg;
        fd = memfd_create("out", MFD_CLOEXEC);
        ck_assert(fflush(stdout) == 0 && dup2(fd, 1) == 1 && dup2(fd, 2) == 2);
        r = cli_main(program, argc, argv);
        ck_assert(fflush(stdout) == 0 && dup2(saved[0], 1) == 1 && dup2(saved[1], 2) == 2);
        n = pread(fd, out, OUT_MAX - 1, 0);
        ck_assert_int_ge(n, 0);
        out[n] = '\0';
        ck_assert(close(fd) == 0 && close(saved[0]) == 0 && close(saved[1]) == 0);
        return r;
}

static const struct {
        const char *line;
        int code;
        const char *output_prefix; /* Expected start of the output. */
} cases[] = {
        { "why web --from now -n shop", 0, "shop/web: 192.168.1.240 is announced by n1\n" },
        { "why shop/web --from now", 0, "shop/web: 192.168.1.240 is announced by n1\n" },
        { "why services/web --from now", 0, "services/web: not of type LoadBalancer" },
        { "why services/web --from now -n shop", 0, "shop/web: 192.168.1.240" },
        { "why svc/web --from now", 1,
                "it: there is no Service web in namespace default, but there is services/web\n" },
        { "why Service/web -n shop --from now", 0, "shop/web: 192.168.1.240" },
        { "why services.v1./web -n shop --from now", 0, "shop/web: 192.168.1.240" },
        { "why svc web -n shop --from now", 0, "shop/web: 192.168.1.240" },
        { "why service shop/web --from now", 0, "shop/web: 192.168.1.240" },
        { "why shop/web -n= --from now", 0, "shop/web: 192.168.1.240" },
        { "why /web --from now", 1,
                "it: \"/web\" is not a Service name. Use NAME, NAMESPACE/NAME or an IP\n" },
        { "why nobody --from now", 1,
                "it: there is no Service nobody in namespace default. Use -n NAMESPACE, or -A to search all namespaces\n" },
        { "why 192.168.1.240 --from now", 0, "shop/web: 192.168.1.240 is announced by n1\n" },
        { "why 192.168.1.240 -n x --from now", 1,
                "it: there is no Service with the IP 192.168.1.240 in namespace x, but there is shop/web\n" },
        { "why 192.168.1.241 --from now", 1, "it: no Service has the IP 192.168.1.241." },
        { "why svc/web -A -n x --from now", 0,
                "services/web: not of type LoadBalancer, so it gets no external IP. Set spec.type to LoadBalancer\n\nshop/web: 192" },
        { "why nobody -A --from now", 1, "it: there is no Service nobody in any namespace\n" },
        { "status -n x --from now", 0,
                "no problems\n\nCONTROLLER   unknown, handles Services without a loadBalancerClass\n\nSERVICES   0 of type LoadBalancer, 0 announced in namespace x (-A shows all)\n" },
        { "status -n metallb-system --from now", 0,
                "no problems\n\nCONTROLLER   unknown, handles Services without a loadBalancerClass\n\nSERVICES   1 of type LoadBalancer, 1 announced\n" },
        { "pools -n shop -o yaml --from now", 0, "namespace: \"metallb-system\"\npools:\n- name: \"lan\"\n" },
        { "pools -n second -o yaml --from now --from second", 0, "namespace: \"second\"\npools: []\n" },
        { "reclaim --from now --dry-run --since 90m", 0,
                "Nothing to do: no Service in namespace default can have an IP that the configuration took from it in the last 90m" },
        { "reclaim svc web shop/web services/web -n shop --from now --dry-run", 0,
                "Nothing to do: no named Service can" },
        { "reclaim shop/web web --from now --dry-run", 1,
                "it: there is no Service web in namespace default" },
        { "reclaim web -A --from now --dry-run -o yaml", 0, "moves: []\n" },
        { "reclaim shop/web -n x --from now --dry-run", 1, "it: \"shop/web\" conflicts with -n x" },
        { "reclaim --from now --yes", 1, "it: reclaim cannot change saved objects" },
        { "reclaim -o json", 1, "it: reclaim cannot ask with this --output" },
        { "reclaim --from now --dry-run --at 2027-01-04T10:12:40+01:00", 0,
                "Nothing to do: no Service in namespace default lacks an IP that it lost at 2027-01-04T09:12:40Z" },
        { "reclaim --at 09:12", 1, "it: --at must be a time" },
        { "reclaim --at 1970-01-01T00:00:00Z", 1, "it: --at must be a time" },
        { "reclaim --at 2027-01-04T09:12:40Z --since 1h", 1, "it: --at conflicts with --since" },
        { "reclaim --since 2d", 1, "it: --since must be a duration" },
        { "reclaim --since 0", 1, "it: --since must be a duration" },
        { "reclaim --since 87601h", 1, "it: --since must be a duration" },
        { "__complete reclaim --from now -n shop a w", 0, "web\n:4\n" },
        { "--version", 0, VERSION "\n" },
        { "version -o yaml", 0, "version: \"" VERSION "\"\n" },
        { "__complete why --from now -n shop w", 0, "web\n:4\n" },
        { "__complete why --from now shop/", 0, "shop/web\n:4\n" },
        { "__complete why --from now -A svc/w", 0, "svc/web\n:4\n" },
        { "__complete why --from now w", 0, ":4\n" },
        { "__complete why --from second -n shop ", 0, ":4\n" },
        { "__complete who --from now 192", 0, "192.168.1.240\n:4\n" },
        { "__complete --from second why -n m", 0, "metallb-system\n:4\n" },
        { "status --from packed", 1, "it: packed: byte 1: control characters are not allowed\n" },
        { "help nobody", 1, "it: unknown command \"nobody\": see --help\n" },
        { "plan -f pools --from now", 0, "no Service would change\n" },
        { "plan -f pools --prune --from now", 2,
                "L2Advertisement ad would be deleted\n"
                "IPAddressPool lan: no valid L2Advertisement selects this pool, so its IPs are not announced. Create or correct an L2Advertisement in the pool's namespace\n"
                "shop/web   no longer announced   192.168.1.240 is not announced: no L2Advertisement covers pool \"lan\". Create an L2Advertisement for the pool in namespace metallb-system\n" },
        { "plan -f mixed --from now", 0,
                "2 objects of other kinds in the files: ignored\nno Service would change\n" },
        { "plan -f mixed --prune --from now", 2, "L2Advertisement ad would be deleted\n" },
        { "plan -f pools --prune --from now-mixed", 2,
                "L2Advertisement ad would be deleted\nIPAddressPool lan: no valid L2Advertisement" },
        { "why shop/web --from now-mixed", 0, "shop/web: 192.168.1.240 is announced by n1\n" },
        { "plan -f pools --from pools", 1, "it: pools contains no Service and no Node" SAVE },
        { "plan -f pools --from no-pools", 1,
                "it: the files contain no IPAddressPool, but a has an IP from \"x\"" SAVE },
        { "plan -f pools --from nothing", 1, "it: nothing contains no Service and no Node" },
        { "plan -f nothing --from now", 1,
                "it: no IPAddressPool and no L2Advertisement in the files, and no BGP object\n" },
        { "plan -f cut --from now", 1, "it: cut: the file is truncated\n" },
        { "plan -f pools --from cut", 1, "it: cut: the file is truncated" SAVE },
        { "plan -f . --from now", 1, "it: .: the directory contains no .yaml, .yml or .json file\n" },
        { "plan -f folder --from now", 0,
                "warning: IPAddressPool new: 10.0.0.0/24 " OFF_SUBNET "\nIPAddressPool new is new\n" },
        { "plan -f odd --from now", 1,
                "it: odd: IPAddressPool lan would be rejected: unknown field ?[2J??\n" },
        { "plan -f typo --from now", 1,
                "it: typo: L2Advertisement ad would be rejected: unknown field spec.interface (interfaces?)\n" },
};

TEST(commands_give_expected_output_and_exit_code, .rows = ARRAY_LEN(cases))
{
        char dir[] = "/tmp/check_explain_main.XXXXXX", out[OUT_MAX];
        CLEANUP(buf_fini) struct buf now = {};
        int back = open(".", O_RDONLY | O_DIRECTORY | O_CLOEXEC), r;

        ck_assert(back >= 0 && mkdtemp(dir) && chdir(dir) == 0);
        buf_addf(&now, "%s%s%s", base_cluster, base_speakers, SERVICES);
        write_file("now", buf_str(&now));
        write_file("pools", POOL("lan", "addresses: [192.168.1.240-192.168.1.241]"));
        buf_addf(&now, OTHER_API_GROUPS);
        write_file("now-mixed", buf_str(&now));
        write_file("mixed", POOL("lan", "addresses: [192.168.1.240-192.168.1.241]") OTHER_API_GROUPS);
        write_file("typo", L2ADV("ad", "interface: [eth0]"));
        write_file("odd", POOL("lan", "addresses: [10.0.0.0/24]") "\"\\e[2J\\x9b\": 1\n");
        write_file("nothing", "");
        write_file("no-pools",
                NODE(META("n1")) "---\n{apiVersion: v1, kind: Service, metadata: {name: a, namespace: b, "
                                 "annotations: {metallb.io/ip-allocated-from-pool: x}}}");
        write_file("packed", "\x1f\x8b\x08");
        write_file("second",
                "{apiVersion: metallb.io/v1beta1, kind: ConfigurationState, metadata: {name: controller, namespace: second}}\n" NAMESPACE_ENFORCING(
                        "privileged") SERVICE("'$(x)'", "", ""));
        write_file("cut", "apiVersion: v1\nitems:\n- apiVersion: v1\n");
        ck_assert_int_eq(mkdir("folder", 0700), 0);
        write_file("folder/a.yml", POOL("new", "addresses: [10.0.0.0/24]"));
        write_file("folder/notes", "{");
        ck_assert_int_eq(mkdir("folder/old.yaml", 0700), 0);
        r = run("it", cases[_i].line, out);
        ck_assert_msg(r == cases[_i].code &&
                        strncmp(out, cases[_i].output_prefix, strlen(cases[_i].output_prefix)) == 0,
                "%s: %d\n%s", cases[_i].line, r, out);
        for (const char *const *f = (const char *const[]){ "now", "now-mixed", "mixed", "pools", "typo",
                     "odd", "nothing", "cut", "no-pools", "packed", "second", "folder/a.yml", "folder/notes",
                     "folder/old.yaml", "folder", nullptr };
                *f; f++)
                ck_assert_int_eq(remove(*f), 0);
        ck_assert(fchdir(back) == 0 && close(back) == 0 && rmdir(dir) == 0);
}

static const struct {
        const char *script, *error;
} credential_plugins[] = {
        { "exec sleep 60",
                "exec: sh did not exit within 1 s. Log in with kubectl first, or raise --timeout\n" },
        { "exit 3", "exec: sh failed (exit code 3)\n" },
};

/* With three of these in its path, the error of a plugin fits into err.text, but not together with the advice. */
#define SAME_DIRECTORY "/./././././././././././././././././././././././././././././."

TEST(only_a_slow_credential_plugin_gets_advice, .rows = ARRAY_LEN(credential_plugins), .timeout_s = 60)
{
        char path[] = "/tmp" SAME_DIRECTORY SAME_DIRECTORY SAME_DIRECTORY "/check_cli_main.XXXXXX",
             out[OUT_MAX];
        CLEANUP(buf_fini) struct buf config = {};
        int r;

        ck_assert_int_eq(close(mkstemp(path)), 0);
        buf_addf(&config,
                "current-context: c\ncontexts: [{name: c, context: {cluster: c, user: u}}]\n"
                "clusters: [{name: c, cluster: {server: 'https://127.0.0.1:1'}}]\n"
                "users: [{name: u, user: {exec: {apiVersion: client.authentication.k8s.io/v1, "
                "interactiveMode: Never, command: sh, args: [-c, '%s']}}}]\n",
                credential_plugins[_i].script);
        write_file(path, buf_str(&config));
        ck_assert_int_eq(setenv("KUBECONFIG", path, 1), 0);
        ck_assert_int_eq(setenv("KUBERC", "off", 1), 0);
        r = run("it", "pools --timeout 1", out);
        ck_assert_int_eq(remove(path), 0);
        ck_assert_int_eq(r, 1);
        ck_assert_msg(strstr(out, credential_plugins[_i].error), "%s", out);
}

#define NAME_60 "a12345678901234567890123456789012345678901234567890123456789"
#define ADVERTISEMENT(name, more) \
        "apiVersion: metallb.io/v1beta1\nkind: L2Advertisement\nmetadata: {name: " name "}\n" more

static const struct {
        const char *command; /* The path follows it. */
        const char *text; /* The content of the file, or nullptr if there is none. */
        const char *end; /* The end of the message. */
} long_path_cases[] = {
        { "plan --from none -f", ADVERTISEMENT("a", "spec: {nodeSelectors: [{matchLabels: {role: }}]}"),
                "For an empty value, write \"\"\n" },
        { "plan --from none -f",
                ADVERTISEMENT(NAME_60, "spec: {nodeSelectors: [{matchLabels: {" NAME_60 ": }}]}"),
                "For an empty value, write \"\"\n" },
        { "plan --from none -f", ADVERTISEMENT(NAME_60 ", labels: {" NAME_60 ": a b}", ""),
                "with a letter or digit at both ends\n" },
        { "plan --from none -f", nullptr, ": No such file or directory\n" },
        { "plan --from none -f", "a:\n\tb: 1\n", ": line 2: indented with a tab: use spaces\n" },
        { "status --from", "apiVersion: v1\nitems:\n- apiVersion: v1\n", ": the file is truncated" SAVE },
        { "status --from", "kind: List\n", " contains no Service and no Node" SAVE },
        { "status --kubeconfig", nullptr, ": No such file or directory\n" },
        { "status --kubeconfig", "a: b: c\n", "mapping values are not allowed in this context\n" },
        { "status --kubeconfig", "kind: Config\n",
                " has no current-context; set one with kubectl config use-context\n" },
        { "status --kubeconfig", "current-context: a\n",
                "does not exist; see kubectl config get-contexts\n" },
};

TEST(long_path_does_not_shorten_a_message, .rows = ARRAY_LEN(long_path_cases))
{
        CLEANUP(buf_fini) struct buf path = {}, line = {};
        char dir[] = "/tmp/check_cli_main.XXXXXX", out[OUT_MAX];
        const char *end = long_path_cases[_i].end;

        ck_assert_ptr_nonnull(mkdtemp(dir));
        buf_adds(&path, dir);
        while (path.len < 1000)
                buf_adds(&path, "/.");
        buf_adds(&path, "/input.yaml");
        if (long_path_cases[_i].text)
                write_file(buf_str(&path), long_path_cases[_i].text);
        buf_addf(&line, "%s %s", long_path_cases[_i].command, buf_str(&path));
        ck_assert_int_eq(run("it", buf_str(&line), out), 1);
        ck_assert_msg(strstr(out, buf_str(&path)), "%s", out);
        ck_assert_uint_gt(strlen(out), strlen(end));
        ck_assert_str_eq(out + strlen(out) - strlen(end), end);
        (void)unlink(buf_str(&path));
        ck_assert_int_eq(rmdir(dir), 0);
}

TEST(write_error_is_reported)
{
        char *argv[] = { (char[]){ "it" }, (char[]){ "version" } }, out[64] = "";
        int saved[2] = { dup(1), dup(2) }, full = open("/dev/full", O_WRONLY | O_CLOEXEC),
            fd = memfd_create("out", MFD_CLOEXEC), r;

        ck_assert(fflush(stdout) == 0 && dup2(full, 1) == 1 && dup2(fd, 2) == 2);
        r = cli_main("it", ARRAY_LEN(argv), argv);
        __fpurge(stdout);
        ck_assert(dup2(saved[0], 1) == 1 && dup2(saved[1], 2) == 2);
        ck_assert_int_gt(pread(fd, out, sizeof(out) - 1, 0), 0);
        ck_assert_int_eq(r, 1);
        ck_assert_str_eq(out, "it: cannot write the output: No space left on device\n");
        ck_assert(close(fd) == 0 && close(full) == 0 && close(saved[0]) == 0 && close(saved[1]) == 0);
}

TEST(too_many_objects_are_an_error, .timeout_s = 60)
{
        char path[] = "/tmp/check_cli_main.XXXXXX", line[64], out[OUT_MAX];
        CLEANUP(buf_fini) struct buf json = {};
        int fd = mkstemp(path), r;

        ck_assert(fd >= 0 && close(fd) == 0);
        for (int i = 0; i <= CLI_OBJECTS_MAX; i++)
                buf_addf(&json, "%c{\"apiVersion\":\"v1\",\"kind\":\"Node\",\"metadata\":{\"name\":\"n%d\"}}",
                        i ? ',' : '[', i);
        buf_addc(&json, ']');
        write_file(path, buf_str(&json));
        (void)snprintf(line, sizeof(line), "speakers --from %s", path);
        r = run("it", line, out);
        ck_assert_int_eq(unlink(path), 0);
        ck_assert_int_eq(r, 1);
        ck_assert_msg(strstr(out, "more than 200000 nodes"), "%.200s", out);
}

#define PROMPT  "$ kubectl metallb "
#define ANSWERS "test/unit/golden/answers.txt"

/* Runs every command in test/unit/golden/answers.txt on the recorded cluster and compares the output. With
 * UPDATE_GOLDEN=1 in the environment, the file is replaced with the actual output. */
TEST(output_matches_golden_file)
{
        static char want[OUT_MAX], out[OUT_MAX];
        CLEANUP(buf_fini) struct buf got = {};
        int back = open(".", O_RDONLY | O_DIRECTORY | O_CLOEXEC), fd;
        size_t n = 0;

        /* Tests run in the root of the source tree. */
        ck_assert(back >= 0 && chdir("test/unit/golden") == 0);
        fd = open("answers.txt", O_RDONLY | O_CLOEXEC);
        ck_assert(fd >= 0 && read(fd, want, sizeof(want) - 1) > 0 && close(fd) == 0);
        for (const char *at = want; (at = strstr(at, PROMPT)); n++) {
                CLEANUP(freep) char *line = nullptr;
                int r;

                at += strlen(PROMPT);
                line = strndup(at, strcspn(at, "\n"));
                r = run("kubectl metallb", line, out);
                buf_addf(&got, "%s" PROMPT "%s\n%s", n > 0 ? "\n" : "", line, out);
                if (r != 0)
                        buf_addf(&got, "(exit code %d)\n", r);
        }
        ck_assert(fchdir(back) == 0 && close(back) == 0);
        ck_assert_uint_ge(n, 10);
        files_expect_golden(ANSWERS, buf_str(&got));
}

UNIT_MAIN();
