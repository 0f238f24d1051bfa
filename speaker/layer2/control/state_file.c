/* SPDX-License-Identifier: Apache-2.0 */
/* Writer and parser for the state file. The parser verifies the checksum first, so damage from a crash, a
 * full disk or a failing disk never reaches the line parser, which still validates everything. Pure: no I/O,
 * clock or logging. */
#include "speaker/layer2/control/state_file.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/crc32.h"

#define MAGIC     "metallb-speaker-announces "
#define VERSION_1 "1\n"
#define END       "end "
constexpr int IFNAME_MAX = 15; /* Longest interface name: IFNAMSIZ minus the terminator. */
constexpr int SUM_DIGITS = 8;

struct state_file_span {
        const char *p;
        size_t len;
};

/* ---- helpers shared by the writer and the parser ---- */

/* True for a non-empty string without spaces or control characters. */
static bool is_token(const char *p, size_t len)
{
        for (size_t i = 0; i < len; i++)
                if ((unsigned char)p[i] <= ' ' || p[i] == 0x7f)
                        return false;
        return len > 0;
}

/* True if the kernel would accept the string as an interface name. */
static bool is_interface(const char *p, size_t len)
{
        return is_token(p, len) && len <= IFNAME_MAX && !memchr(p, '/', len) && !memchr(p, ':', len);
}

static bool is_service(const char *p, size_t len)
{
        const char *slash = memchr(p, '/', len);

        return is_token(p, len) && slash && slash > p && slash < p + len - 1 &&
                !memchr(slash + 1, '/', len - (size_t)(slash + 1 - p));
}

/* ---- writer ---- */

void state_file_begin(struct state_file_writer *w, const char *node)
{
        buf_reset(&w->out);
        w->out.max = STATE_FILE_BYTES_MAX;
        w->n = 0;
        w->last = (struct ip){ .family = IP_NONE };
        buf_addf(&w->out, MAGIC VERSION_1 "node %s", node);
}

static bool has_valid_interface(const char *const *interfaces, size_t n)
{
        for (size_t i = 0; i < n; i++)
                if (is_interface(interfaces[i], strlen(interfaces[i])))
                        return true;
        return n == 0;
}

void state_file_add(struct state_file_writer *w, const struct ip *ip, const char *const *interfaces, size_t n,
        const char *ns, const char *name)
{
        char text[IP_TEXT_MAX];

        if (!has_valid_interface(interfaces, n))
                return;
        if (!ip_equal(ip, &w->last)) {
                w->last = *ip;
                w->n++;
                buf_addf(&w->out, "\n%s", ip_format(ip, text));
                for (size_t i = 0; i < n; i++)
                        if (is_interface(interfaces[i], strlen(interfaces[i])))
                                buf_addf(&w->out, " %s", interfaces[i]);
        }
        buf_addf(&w->out, " %s/%s", ns, name);
}

void state_file_end(struct state_file_writer *w)
{
        uint32_t sum;

        buf_adds(&w->out, "\n" END);
        buf_addf(&w->out, "%zu ", w->n);
        sum = crc32_of(buf_str(&w->out), w->out.len);
        buf_addf(&w->out, "%08x\n", sum);
}

/* ---- parser ---- */

struct state_file_reader {
        const char *p, *end; /* The unread text between the version line and the "end" line. */
        struct state_file *s;
};

/* Reads the next line, without its newline. Returns false if no line is left. */
static bool next_line(struct state_file_reader *r, struct state_file_span *ret)
{
        const char *end = memchr(r->p, '\n', (size_t)(r->end - r->p));

        if (!end)
                return false;
        *ret = (struct state_file_span){ r->p, (size_t)(end - r->p) };
        r->p = end + 1;
        return true;
}

/* Removes the next token from @line and stores it in @ret. The token may be empty. Returns false if no token
 * is left. */
static bool next_token(struct state_file_span *line, struct state_file_span *ret)
{
        const char *space;

        if (!line->p)
                return false;
        space = memchr(line->p, ' ', line->len);
        *ret = (struct state_file_span){ line->p, space ? (size_t)(space - line->p) : line->len };
        line->len -= space ? ret->len + 1 : ret->len;
        line->p = space ? space + 1 : nullptr;
        return true;
}

/* Counts the interface names and the Services that follow them in @line. At least one Service is required. */
static int count_tokens(struct state_file_span line, size_t *ret_interfaces, size_t *ret_services)
{
        struct state_file_span token;

        *ret_interfaces = *ret_services = 0;
        while (next_token(&line, &token)) {
                if (*ret_services == 0 && is_interface(token.p, token.len))
                        ++*ret_interfaces;
                else if (is_service(token.p, token.len))
                        ++*ret_services;
                else
                        return ERR_MALFORMED;
        }
        return *ret_services > 0 ? 0 : ERR_MALFORMED;
}

static const char **copy_tokens(struct arena *a, struct state_file_span *line, size_t n)
{
        const char **v = arena_calloc(a, n, sizeof(*v));
        struct state_file_span token;

        for (size_t i = 0; i < n && next_token(line, &token); i++)
                v[i] = arena_dup_n(a, token.p, token.len);
        return v;
}

static int read_vip(struct state_file_reader *r, struct state_file_vip *v)
{
        struct state_file_span line, token;
        int e;

        if (!next_line(r, &line) || !next_token(&line, &token) || ip_parse_n(&v->ip, token.p, token.len) < 0)
                return ERR_MALFORMED;
        e = count_tokens(line, &v->n_interfaces, &v->n_services);
        if (e < 0)
                return e;
        v->interfaces = copy_tokens(r->s->arena, &line, v->n_interfaces);
        v->services = copy_tokens(r->s->arena, &line, v->n_services);
        return 0;
}

static int by_ip(const void *a, const void *b)
{
        const struct state_file_vip *x = a, *y = b;

        return ip_cmp(&x->ip, &y->ip);
}

static int read_all(struct state_file_reader *r, size_t n_vips)
{
        struct state_file_span line, token;
        int e;

        if (!next_line(r, &line) || !next_token(&line, &token) || token.len != 4 ||
                memcmp(token.p, "node", 4) != 0 || !is_token(line.p ? line.p : "", line.p ? line.len : 0))
                return ERR_MALFORMED;
        r->s->node = arena_dup_n(r->s->arena, line.p, line.len);
        r->s->vips = arena_calloc(r->s->arena, n_vips, sizeof(*r->s->vips));
        while (r->s->n < n_vips) {
                e = read_vip(r, &r->s->vips[r->s->n]);
                if (e < 0)
                        return e;
                r->s->n++;
        }
        if (n_vips > 0)
                qsort(r->s->vips, n_vips, sizeof(*r->s->vips), by_ip);
        for (size_t i = 1; i < n_vips; i++)
                if (ip_equal(&r->s->vips[i - 1].ip, &r->s->vips[i].ip))
                        return ERR_MALFORMED;
        return r->p == r->end ? 0 : ERR_MALFORMED;
}

/* True if the SUM_DIGITS hexadecimal digits at @end are the checksum of the bytes from @text to @end. */
static bool has_checksum(const char *text, const char *end)
{
        char expected[SUM_DIGITS + 1];

        (void)snprintf(expected, sizeof(expected), "%08x", crc32_of(text, (size_t)(end - text)));
        return memcmp(end, expected, SUM_DIGITS) == 0;
}

/* Finds the final line "end <n> <checksum>" of @text. Returns the start of that line and stores n in @ret_n.
 * Returns nullptr if the line is missing or the checksum is wrong. */
static const char *find_trailer(const char *text, size_t len, size_t *ret_n)
{
        const char *end, *p;

        if (len < SUM_DIGITS + 1 || text[len - 1] != '\n')
                return nullptr;
        end = text + len - 1 - SUM_DIGITS; /* The end of the bytes that the checksum covers. */
        if (!has_checksum(text, end))
                return nullptr;
        for (p = end - 1; p > text && p[-1] != '\n'; p--)
                continue;
        if (p <= text || (size_t)(end - p) < strlen(END) + 2 || memcmp(p, END, strlen(END)) != 0 ||
                end[-1] != ' ')
                return nullptr;
        *ret_n = 0;
        for (const char *d = p + strlen(END); d < end - 1; d++) {
                if (*d < '0' || *d > '9' || *ret_n > STATE_FILE_BYTES_MAX)
                        return nullptr;
                *ret_n = *ret_n * 10 + (size_t)(*d - '0');
        }
        return p;
}

int state_file_parse(struct state_file **ret, const char *text, size_t len, struct err *e)
{
        CLEANUP(state_file_freep) struct state_file *s = nullptr;
        struct state_file_reader r;
        const char *end;
        size_t n;
        int code;

        if (len > STATE_FILE_BYTES_MAX)
                return err_set(e, ERR_TOO_BIG, "the file is larger than %u bytes", STATE_FILE_BYTES_MAX);
        end = find_trailer(text, len, &n);
        /* Each VIP line is longer than two bytes, which bounds the number of VIPs, n. */
        if (!end || n > len / 2)
                return err_set(e, ERR_MALFORMED, "the file is truncated or was modified");
        if (len < strlen(MAGIC) || memcmp(text, MAGIC, strlen(MAGIC)) != 0)
                return err_set(e, ERR_MALFORMED, "the file is not a speaker state file");
        text += strlen(MAGIC);
        if ((size_t)(end - text) < strlen(VERSION_1) || memcmp(text, VERSION_1, strlen(VERSION_1)) != 0)
                return err_set(e, ERR_REJECTED, "the file has the format of another speaker version");
        s = xcalloc(1, sizeof(*s));
        s->arena = arena_new(256);
        r = (struct state_file_reader){ .p = text + strlen(VERSION_1), .end = end, .s = s };
        code = read_all(&r, n);
        if (code < 0)
                return err_set(e, code, "the file's content is invalid");
        *ret = TAKE(s);
        return 0;
}

struct state_file *state_file_free(struct state_file *s)
{
        if (!s)
                return nullptr;
        (void)arena_free(s->arena);
        free(s);
        return nullptr;
}
