/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the HTTP/1.1 head parser, a byte-by-byte state machine for chunked bodies, and the formatting of
 * response heads. */
#include "common/http/parser.h"

#include <string.h>
#include <strings.h>
#include <time.h>

/* Maximum bytes of a chunk-size line with extensions, or of one trailer line. */
constexpr int CHUNK_LINE_MAX = 256;

size_t http_head_end(const char *bytes, size_t len, size_t from)
{
        size_t start = 0;

        while (len - start >= 2 && bytes[start] == '\r' && bytes[start + 1] == '\n')
                start += 2;
        /* Go back three bytes, because CRLF CRLF may be split across two reads. */
        from = from > start + 3 ? from - 3 : start;
        for (size_t i = from; i + 4 <= len; i++) {
                const char *hit = memchr(bytes + i, '\r', len - i);

                if (!hit || (size_t)(hit - bytes) + 4 > len)
                        return 0;
                i = (size_t)(hit - bytes);
                if (memcmp(hit, "\r\n\r\n", 4) == 0)
                        return i + 4;
        }
        return 0;
}

/* True if the string is not empty and has only tchar characters (RFC 9110 section 5.6.2). */
static bool is_token(const char *p, size_t len)
{
        for (size_t i = 0; i < len; i++) {
                char c = p[i], low = (char)(c | 0x20);

                if (!(low >= 'a' && low <= 'z') && !(c >= '0' && c <= '9') &&
                        (!c || !strchr("!#$%&'*+-.^_`|~", c)))
                        return false;
        }
        return len > 0;
}

struct http_span {
        char *p;
        size_t len;
};

/* Consumes the next line, which must end in CRLF. A bare CR or LF is an error, because parsers disagree on
 * its meaning. */
static bool take_line(struct http_span *ret, char **p, char *end)
{
        char *cr = memchr(*p, '\r', (size_t)(end - *p));

        if (!cr || cr + 1 == end || cr[1] != '\n')
                return false;
        *ret = (struct http_span){ *p, (size_t)(cr - *p) };
        *p = cr + 2;
        return memchr(ret->p, '\n', ret->len) == nullptr;
}

/* Parses the request target: origin form, absolute form or "*" (RFC 9112 section 3.2). */
static int parse_target(struct http_head *h, char *p, size_t len)
{
        char *query;

        for (size_t i = 0; i < len; i++)
                /* These comparisons reject non-ASCII bytes whether or not char is signed. */
                if (p[i] <= ' ' || p[i] > '~' || p[i] == '#')
                        return ERR_MALFORMED;
        if (p[0] != '/' && memmem(p, len, "://", 3)) {
                char *host = (char *)memmem(p, len, "://", 3) + 3,
                     *slash = memchr(host, '/', len - (size_t)(host - p));

                if (!slash)
                        return ERR_REJECTED;
                len -= (size_t)(slash - p);
                p = slash;
        }
        if (p[0] != '/' && !(len == 1 && p[0] == '*'))
                return ERR_MALFORMED;
        p[len] = '\0'; /* Overwrites the space before the HTTP version. */
        query = strchr(p, '?');
        if (query)
                *query++ = '\0';
        h->path = p;
        h->query = query ? query : "";
        return 0;
}

static int parse_request_line(struct http_head *h, bool *ret_is_http10, struct http_span l)
{
        char *sp1 = memchr(l.p, ' ', l.len), *sp2 = memrchr(l.p, ' ', l.len), *version;

        if (!sp1 || sp1 + 1 >= sp2 || !is_token(l.p, (size_t)(sp1 - l.p)))
                return ERR_MALFORMED;
        version = sp2 + 1;
        if (l.len - (size_t)(version - l.p) != 8 || memcmp(version, "HTTP/", 5) != 0 || version[6] != '.')
                return ERR_MALFORMED;
        if (version[5] != '1' || (version[7] != '0' && version[7] != '1'))
                return ERR_REJECTED;
        *ret_is_http10 = version[7] == '0';
        *sp1 = '\0';
        h->method = l.p;
        return parse_target(h, sp1 + 1, (size_t)(sp2 - sp1) - 1);
}

enum http_field {
        FIELD_OTHER,
        FIELD_AUTHORIZATION,
        FIELD_CONNECTION,
        FIELD_CONTENT_LENGTH,
        FIELD_EXPECT,
        FIELD_HOST,
        FIELD_TRANSFER_ENCODING
};

static enum http_field field_of(const char *name, size_t len)
{
        static const char *const names[] = { "", "authorization", "connection", "content-length", "expect",
                "host", "transfer-encoding" };

        for (size_t i = 1; i < ARRAY_LEN(names); i++)
                if (strlen(names[i]) == len && strncasecmp(names[i], name, len) == 0)
                        return (enum http_field)i;
        return FIELD_OTHER;
}

struct http_seen_fields {
        bool host, length, transfer_encoding, close, keep_alive;
};

static int parse_length(struct http_head *h, struct http_seen_fields *seen, struct http_span v)
{
        uint64_t n = 0;

        /* 18 digits cannot overflow. A repeated Content-Length is rejected (RFC 9110 section 8.6). */
        if (v.len == 0 || v.len > 18 || seen->length)
                return ERR_MALFORMED;
        for (size_t i = 0; i < v.len; i++) {
                if (v.p[i] < '0' || v.p[i] > '9')
                        return ERR_MALFORMED;
                n = n * 10 + (uint64_t)(v.p[i] - '0');
        }
        seen->length = true;
        h->length = n;
        return 0;
}

/* Parses the Connection field, a comma-separated list of tokens (RFC 9110 section 7.6.1). */
static void parse_connection(struct http_seen_fields *seen, struct http_span v)
{
        while (v.len > 0) {
                size_t n = 0;

                while (n < v.len && v.p[n] != ',' && v.p[n] != ' ' && v.p[n] != '\t')
                        n++;
                if (n == 5 && strncasecmp(v.p, "close", n) == 0)
                        seen->close = true;
                if (n == 10 && strncasecmp(v.p, "keep-alive", n) == 0)
                        seen->keep_alive = true;
                n += n < v.len;
                v.p += n;
                v.len -= n;
        }
}

static void parse_authorization(struct http_head *h, struct http_span v)
{
        size_t skip = 7;

        if (v.len < 8 || strncasecmp(v.p, "bearer ", 7) != 0)
                return;
        while (skip < v.len && v.p[skip] == ' ')
                skip++;
        v.p[v.len] = '\0'; /* Overwrites trailing whitespace or the CR that ends the line. */
        h->bearer = v.p + skip;
}

static int parse_value(
        struct http_head *h, struct http_seen_fields *seen, enum http_field f, struct http_span v)
{
        switch (f) {
        case FIELD_AUTHORIZATION:
                if (h->bearer)
                        return ERR_MALFORMED; /* An Authorization field after a bearer token is ambiguous. */
                parse_authorization(h, v);
                return 0;
        case FIELD_CONNECTION: parse_connection(seen, v); return 0;
        case FIELD_CONTENT_LENGTH: return parse_length(h, seen, v);
        case FIELD_EXPECT:
                if (v.len != 12 || strncasecmp(v.p, "100-continue", 12) != 0)
                        return ERR_REJECTED;
                h->expect_continue = true;
                return 0;
        case FIELD_HOST:
                if (seen->host)
                        return ERR_MALFORMED;
                seen->host = true;
                return 0;
        case FIELD_TRANSFER_ENCODING:
                if (seen->transfer_encoding)
                        return ERR_MALFORMED;
                seen->transfer_encoding = true;
                return v.len == 7 && strncasecmp(v.p, "chunked", 7) == 0 ? 0 : ERR_REJECTED;
        case FIELD_OTHER: break;
        }
        return 0;
}

static int parse_field(struct http_head *h, struct http_seen_fields *seen, struct http_span l)
{
        char *colon = memchr(l.p, ':', l.len);
        struct http_span v;

        if (!colon || !is_token(l.p, (size_t)(colon - l.p)))
                return ERR_MALFORMED; /* This also rejects folded lines and whitespace before the colon. */
        v = (struct http_span){ colon + 1, l.len - (size_t)(colon - l.p) - 1 };
        while (v.len > 0 && (v.p[0] == ' ' || v.p[0] == '\t')) {
                v.p++;
                v.len--;
        }
        while (v.len > 0 && (v.p[v.len - 1] == ' ' || v.p[v.len - 1] == '\t'))
                v.len--;
        for (size_t i = 0; i < v.len; i++) {
                unsigned char c = (unsigned char)v.p[i];

                if ((c < 0x20 && c != '\t') || c == 0x7f)
                        return ERR_MALFORMED;
        }
        return parse_value(h, seen, field_of(l.p, (size_t)(colon - l.p)), v);
}

/* Checks the fields as a whole, and derives the framing of the body and whether the connection stays open
 * (RFC 9112 sections 3.2, 6.1 and 9.3). */
static int finish_head(struct http_head *h, const struct http_seen_fields *seen, bool is_http10)
{
        bool has_ambiguous_framing = seen->transfer_encoding && (seen->length || is_http10);

        if (!is_http10 && !seen->host)
                return ERR_MALFORMED;
        if (has_ambiguous_framing)
                return ERR_MALFORMED;
        if (seen->transfer_encoding)
                h->body = HTTP_BODY_CHUNKED;
        else if (seen->length)
                h->body = HTTP_BODY_LENGTH;
        else
                h->body = HTTP_BODY_NONE;
        h->keep_alive = !seen->close && (seen->keep_alive || !is_http10);
        return 0;
}

int http_head_parse(struct http_head *ret, char *bytes, size_t len)
{
        char *p = bytes, *end = bytes + len;
        struct http_head h = {};
        struct http_seen_fields seen = {};
        struct http_span l;
        bool is_http10;
        int r;

        while (end - p >= 2 && p[0] == '\r' && p[1] == '\n')
                p += 2;
        if (!take_line(&l, &p, end))
                return ERR_MALFORMED;
        r = parse_request_line(&h, &is_http10, l);
        if (r < 0)
                return r;
        for (;;) {
                if (!take_line(&l, &p, end))
                        return ERR_MALFORMED;
                if (l.len == 0)
                        break;
                r = parse_field(&h, &seen, l);
                if (r < 0)
                        return r;
        }
        if (p != end)
                return ERR_MALFORMED;
        r = finish_head(&h, &seen, is_http10);
        if (r < 0)
                return r;
        *ret = h;
        return 0;
}

enum {
        CHUNK_SIZE,
        CHUNK_EXT,
        CHUNK_SIZE_LF,
        CHUNK_DATA,
        CHUNK_DATA_CR,
        CHUNK_DATA_LF,
        CHUNK_TRAILER,
        CHUNK_TRAILER_LF,
        CHUNK_END_LF,
        CHUNK_DONE
};

static int hex_value(char c)
{
        char low = (char)(c | 0x20);

        if (c >= '0' && c <= '9')
                return c - '0';
        return low >= 'a' && low <= 'f' ? low - 'a' + 10 : -1;
}

/* Moves the decoder to state @next if the current byte is acceptable (@ok). Returns @ok. */
static bool advance_if(struct http_chunks *c, bool ok, int next)
{
        if (ok)
                c->state = next;
        return ok;
}

static bool read_size_byte(struct http_chunks *c, char b)
{
        int d = hex_value(b);

        if (d >= 0 && c->n < 15) {
                c->left = c->left * 16 + (uint64_t)d;
                c->n++;
                return true;
        }
        if (c->n == 0 || d >= 0)
                return false;
        return advance_if(
                c, b == '\r' || b == ';' || b == ' ' || b == '\t', b == '\r' ? CHUNK_SIZE_LF : CHUNK_EXT);
}

/* Processes one byte of chunk framing, that is, any byte other than chunk data. Returns false on a syntax
 * error. */
static bool read_framing_byte(struct http_chunks *c, char b)
{
        switch (c->state) {
        case CHUNK_SIZE: return read_size_byte(c, b);
        case CHUNK_EXT:
                return advance_if(
                        c, b != '\n' && ++c->n < CHUNK_LINE_MAX, b == '\r' ? CHUNK_SIZE_LF : CHUNK_EXT);
        case CHUNK_SIZE_LF:
                c->n = 0;
                return advance_if(c, b == '\n', c->left > 0 ? CHUNK_DATA : CHUNK_TRAILER);
        case CHUNK_DATA_CR: return advance_if(c, b == '\r', CHUNK_DATA_LF);
        case CHUNK_DATA_LF: return advance_if(c, b == '\n', CHUNK_SIZE);
        case CHUNK_TRAILER:
                if (b == '\r')
                        return advance_if(c, true, c->n == 0 ? CHUNK_END_LF : CHUNK_TRAILER_LF);
                return b != '\n' && ++c->n < CHUNK_LINE_MAX;
        case CHUNK_TRAILER_LF: c->n = 0; return advance_if(c, b == '\n', CHUNK_TRAILER);
        case CHUNK_END_LF: return advance_if(c, b == '\n', CHUNK_DONE);
        default: return false;
        }
}

int http_chunks_read(struct http_chunks *c, struct buf *body, const char *bytes, size_t len)
{
        size_t at = 0;

        assert(body->max > 0 && body->len <= body->max);
        while (at < len && c->state != CHUNK_DONE) {
                size_t n = c->left < len - at ? (size_t)c->left : len - at;

                if (c->state != CHUNK_DATA) {
                        if (!read_framing_byte(c, bytes[at++]))
                                return ERR_MALFORMED;
                        if (c->state == CHUNK_DATA && c->left > body->max - body->len)
                                return ERR_TOO_BIG;
                        continue;
                }
                buf_add(body, bytes + at, n);
                assert(buf_ok(body)); /* The chunk's size was checked against the limit. */
                at += n;
                c->left -= n;
                if (c->left == 0)
                        c->state = CHUNK_DATA_CR;
        }
        return (int)at;
}

bool http_chunks_done(const struct http_chunks *c)
{
        return c->state == CHUNK_DONE;
}

static const struct {
        int status;
        const char *reason;
} reasons[] = {
        { 200, "OK" },
        { 400, "Bad Request" },
        { 401, "Unauthorized" },
        { 403, "Forbidden" },
        { 404, "Not Found" },
        { 405, "Method Not Allowed" },
        { 408, "Request Timeout" },
        { 413, "Content Too Large" },
        { 415, "Unsupported Media Type" },
        { 431, "Request Header Fields Too Large" },
        { 500, "Internal Server Error" },
        { 501, "Not Implemented" },
        { 503, "Service Unavailable" },
};

const char *http_reason(int status)
{
        for (size_t i = 0; i < ARRAY_LEN(reasons); i++)
                if (reasons[i].status == status)
                        return reasons[i].reason;
        return "";
}

/* Appends the Date field as an IMF-fixdate (RFC 9110 section 5.6.7). The names are English, because no program sets a locale. */
static void add_date(struct buf *out, int64_t date)
{
        const time_t t = (time_t)date;
        struct tm tm = { .tm_mday = 1 };
        char field[64];

        (void)gmtime_r(&t, &tm); /* Fails only for years beyond 2^31; the date is then in 1900. */
        buf_add(out, field, strftime(field, sizeof(field), "Date: %a, %d %b %Y %T GMT\r\n", &tm));
}

void http_response_head(
        struct buf *out, int status, const char *content_type, size_t len, bool keep_alive, int64_t date)
{
        buf_addf(out, "HTTP/1.1 %d %s\r\n", status, http_reason(status));
        add_date(out, date);
        if (content_type)
                buf_addf(out, "Content-Type: %s\r\nX-Content-Type-Options: nosniff\r\n", content_type);
        if (status == 401)
                /* A 401 response must have this field (RFC 9110 section 15.5.2). */
                buf_adds(out, "WWW-Authenticate: Bearer\r\n");
        buf_addf(out, "Content-Length: %zu\r\n", len);
        if (!keep_alive)
                buf_adds(out, "Connection: close\r\n");
        buf_adds(out, "\r\n");
}
