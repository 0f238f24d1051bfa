/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the parser of the speaker's state file. A file must either be rejected with a message, or survive
 * being written and parsed again. A fuzzer cannot guess the checksum, so the input is the file without its
 * checksum, and the target appends the correct one. */
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "speaker/layer2/control/state_file.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static uint32_t crc(const uint8_t *p, size_t len)
{
        uint32_t c = 0xffffffff;

        for (size_t i = 0; i < len; i++) {
                c ^= p[i];
                for (int k = 0; k < 8; k++)
                        c = c & 1 ? c >> 1 ^ 0xedb88320 : c >> 1;
        }
        return ~c;
}

static void write_back(struct state_file_writer *w, const struct state_file *s)
{
        state_file_begin(w, s->node);
        for (size_t i = 0; i < s->n; i++) {
                const struct state_file_vip *v = &s->vips[i];

                for (size_t k = 0; k < v->n_services; k++) {
                        char *name = strdup(v->services[k]), *slash = name ? strchr(name, '/') : nullptr;

                        if (!slash)
                                abort();
                        *slash = '\0';
                        state_file_add(w, &v->ip, v->interfaces, v->n_interfaces, name, slash + 1);
                        free(name);
                }
        }
        state_file_end(w);
}

/* Parsed state is already sorted, so writing, parsing and writing again must give identical text. */
static void check_round_trip(const struct state_file *s)
{
        struct state_file_writer w = {}, twice = {};
        struct state_file *again = nullptr;

        write_back(&w, s);
        if (!buf_ok(&w.out) || state_file_parse(&again, buf_str(&w.out), w.out.len, nullptr) < 0)
                abort();
        write_back(&twice, again);
        if (strcmp(buf_str(&w.out), buf_str(&twice.out)) != 0)
                abort();
        buf_fini(&w.out);
        buf_fini(&twice.out);
        (void)state_file_free(again);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
        char *exact = malloc(size + 9), sum[10];
        struct state_file *s = nullptr;
        struct err e = {};

        if (!exact)
                return 0;
        memcpy(exact, data, size);
        (void)snprintf(sum, sizeof(sum), "%08x\n", crc(data, size));
        memcpy(exact + size, sum, 9);
        if (state_file_parse(&s, exact, size + 9, &e) == 0)
                check_round_trip(s);
        else if (s || e.text[0] == '\0')
                abort();
        (void)state_file_free(s);
        free(exact);
        return 0;
}
