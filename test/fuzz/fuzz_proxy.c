/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the choice of a proxy. The first line of the input is the server's host, and the other lines are the
 * environment. A rejection must have a message, and a proxy's URL must contain no credentials and be accepted
 * again unchanged. */
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "common/kube/config/proxy.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
        CLEANUP(freep) char *text = calloc(1, size + 1);
        char *env[8] = {}, *rest = text;
        struct proxy_query q = { .port = "443", .is_tls = true, .env = env };
        struct err e = {};
        struct proxy p, again;

        if (!text)
                return 0;
        memcpy(text, data, size);
        q.host = strsep(&rest, "\n");
        for (size_t i = 0; i + 1 < ARRAY_LEN(env); i++)
                env[i] = strsep(&rest, "\n");
        if (proxy_select(&p, &q, &e) < 0) {
                if (e.text[0] == '\0')
                        abort();
                return 0;
        }
        if (!p.source != (p.url[0] == '\0') || strchr(p.url, '@'))
                abort();
        q.proxy_url = p.url;
        if (p.source && (proxy_select(&again, &q, &e) < 0 || strcmp(again.url, p.url) != 0))
                abort();
        return 0;
}
