/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the HTTP parser with the bytes of a connection. The bytes after the request head are always read as
 * a chunked body. The end of the head and the decoded body must be the same whether the input arrives at once
 * or byte by byte. The strings of a parsed head must lie within the head. */
#include <stdlib.h>
#include <string.h>

#include "common/http/parser.h"
#include "test/fuzz/require.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_body(const char *p, size_t len)
{
        struct buf at_once = { .max = 4096 }, bytewise = { .max = 4096 };
        struct http_chunks a = {}, b = {};
        int r = http_chunks_read(&a, &at_once, p, len), r_byte = 0;
        size_t at = 0;

        while (at < len && r_byte >= 0 && !http_chunks_done(&b)) {
                r_byte = http_chunks_read(&b, &bytewise, p + at, 1);
                at += r_byte > 0;
        }
        require(r < 0 ? r_byte == r : at == (size_t)r);
        require(http_chunks_done(&a) == http_chunks_done(&b));
        require(at_once.len == bytewise.len && at_once.len <= 4096 &&
                strcmp(buf_str(&at_once), buf_str(&bytewise)) == 0);
        buf_fini(&at_once);
        buf_fini(&bytewise);
}

static void check_head(const struct http_head *h, const char *bytes, size_t len)
{
        const char *strings[] = { h->method, h->path, h->query, h->bearer };

        for (size_t i = 0; i < ARRAY_LEN(strings); i++) {
                if (!strings[i] || (i == 2 && *strings[i] == '\0'))
                        continue;
                require(strings[i] >= bytes && strings[i] + strlen(strings[i]) < bytes + len);
        }
        require(*h->method && (*h->path == '/' || *h->path == '*') && (!h->bearer || *h->bearer));
        require(h->body == HTTP_BODY_LENGTH || h->length == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
        char *exact = malloc(size ? size : 1);
        struct http_head h;
        size_t end, bytewise_end = 0;

        if (!exact)
                return 0;
        memcpy(exact, data, size);
        end = http_head_end(exact, size, 0);
        for (size_t len = 1; len <= size && bytewise_end == 0; len++)
                bytewise_end = http_head_end(exact, len, len - 1);
        require(end == bytewise_end);
        if (end > 0 && http_head_parse(&h, exact, end) == 0)
                check_head(&h, exact, end);
        check_body(exact + end, size - end);
        free(exact);
        return 0;
}
