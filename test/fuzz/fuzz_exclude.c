/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the parser of the excluded-interfaces file. A rejected file must give an error message. An accepted
 * file must give the same result each time it is matched against a fixed list of interface names. The names
 * are short, so a match that hits the fuzzer's time limit also counts as a bug. */
#include <stdlib.h>
#include <string.h>

#include "speaker/layer2/net/exclude.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
        static const char *const names[] = { "lo", "eth0", "enx001122334455", "aaaaaaaaaaaaaaa",
                "br\xc3\xbc\xff", "" };
        char *exact = malloc(size ? size : 1);
        struct exclude *x = nullptr;
        struct err e = {};
        unsigned first = 0, again = 0;

        if (!exact)
                return 0;
        memcpy(exact, data, size);
        if (exclude_parse(&x, exact, size, &e) < 0 && (x || e.text[0] == '\0'))
                abort();
        for (size_t i = 0; i < ARRAY_LEN(names); i++)
                first |= (unsigned)exclude_matches(x, names[i]) << i;
        for (size_t i = 0; i < ARRAY_LEN(names); i++)
                again |= (unsigned)exclude_matches(x, names[i]) << i;
        if (first != again)
                abort();
        (void)exclude_free(x);
        free(exact);
        return 0;
}
