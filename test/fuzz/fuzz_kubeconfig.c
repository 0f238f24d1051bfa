/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the kubeconfig parser with input that is valid YAML. A kubeconfig must either be rejected with a
 * message, or give a configuration that has a server URL and can be copied. If the configuration has an exec
 * credential plugin, its settings are parsed, and the same input then serves as the plugin's output. Each
 * rejection must have a message. */
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/yaml.h"
#include "common/kube/config/execcred.h"
#include "common/kube/config/kubeconfig.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_exec_plugin(struct kube_conf *conf, const char *bytes, size_t size)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(256);
        CLEANUP(buf_fini) struct buf b = {};
        struct err e = {};
        struct execcred x;
        int64_t until;

        if (execcred_parse_config(&x, a, conf, &e) < 0) {
                if (e.text[0] == '\0')
                        abort();
                return;
        }
        execcred_format_request(&b, a, &x, conf, bytes && size > 0 ? "PEM" : nullptr, false);
        if (execcred_apply_response(conf, &until, &x, bytes, size, &e) < 0 && e.text[0] == '\0')
                abort();
        if (execcred_apply_response(conf, &until, &x, buf_str(&b), b.len, &e) == 0)
                abort(); /* The ExecCredential request must not be accepted as a response. */
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
        struct kubeconfig_file file = { .path = "/etc/k/config" };
        struct kube_conf conf = {}, copy = {};
        struct err e = {};
        char *exact = malloc(size ? size : 1);
        int r;

        if (!exact)
                return 0;
        memcpy(exact, data, size);
        if (yaml_parse(&file.tree, exact, size, &e) == 0) {
                r = kubeconfig_resolve(&conf, &file, 1, nullptr, &e);
                if (r < 0 && (conf.server || e.text[0] == '\0'))
                        abort(); /* A failure must leave the output unchanged and set a message. */
                if (r == 0 && (!conf.server || strncmp(conf.server, "http", 4) != 0))
                        abort();
                if (r == 0)
                        kube_conf_copy(&copy, &conf);
                if (r == 0 && copy.exec)
                        check_exec_plugin(&copy, exact, size);
                kube_conf_fini(&copy);
                kube_conf_fini(&conf);
                cJSON_Delete(file.tree);
        }
        free(exact);
        return 0;
}
