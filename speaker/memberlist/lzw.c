/* SPDX-License-Identifier: Apache-2.0 */
/* Both sides keep "hi", the number of the last code that is defined, and widen the codes when it outgrows them. The encoder
 * starts a new table when all 12-bit codes are used; the decoder also accepts encoders that go on with the full table. */
#include "speaker/memberlist/lzw.h"

#include <errno.h>
#include <string.h>

#define CLEAR     256
#define END       257
#define WIDTH_MIN 9
#define WIDTH_MAX 12
#define CODES     (1 << WIDTH_MAX)
#define SLOTS     (1 << 13) /* twice the codes: short searches */

/* ---- encoder ---- */

struct encoder {
        struct buf *out;
        uint32_t bits, n_bits; /* not written yet, fewer than 8 after each code */
        unsigned width, hi;
        uint32_t slots
                [SLOTS]; /* (prefix code, byte) << 12 | code; 0: free. No entry is 0, since codes begin at 258 */
};

static void put_code(struct encoder *e, unsigned code)
{
        e->bits |= code << e->n_bits;
        for (e->n_bits += e->width; e->n_bits >= 8; e->n_bits -= 8) {
                buf_addc(e->out, (char)e->bits);
                e->bits >>= 8;
        }
}

static void start_table(struct encoder *e)
{
        e->width = WIDTH_MIN;
        e->hi = END;
        memset(e->slots, 0, sizeof(e->slots));
}

/* After each data code. False: the table was full and is a new one. */
static bool count_code(struct encoder *e)
{
        e->hi++;
        if (e->hi == 1u << e->width)
                e->width++;
        if (e->hi < CODES - 1)
                return true;
        put_code(e, CLEAR);
        start_table(e);
        return false;
}

/* The place of the pair: its code is there, or it is free. */
static uint32_t *find_slot(struct encoder *e, uint32_t pair)
{
        uint32_t at = (pair * 2654435761u) >> 19; /* the upper 13 bits of Knuth's multiplicative hash */

        while (e->slots[at] != 0 && e->slots[at] >> WIDTH_MAX != pair)
                at = (at + 1) & (SLOTS - 1);
        return &e->slots[at];
}

int lzw_encode(struct buf *out, const uint8_t *bytes, size_t n)
{
        struct encoder e = { .out = out };
        unsigned code = n > 0 ? bytes[0] : END;

        start_table(&e);
        put_code(&e, CLEAR);
        for (size_t i = 1; i < n; i++) {
                uint32_t pair = code << 8 | bytes[i];
                uint32_t *slot = find_slot(&e, pair);

                if (*slot != 0) {
                        code = *slot & (CODES - 1);
                        continue;
                }
                put_code(&e, code);
                if (count_code(&e))
                        *slot = pair << WIDTH_MAX | e.hi;
                code = bytes[i];
        }
        if (n > 0) {
                put_code(&e, code);
                (void)count_code(&e); /* for the width of the end code; nothing is added any more */
                put_code(&e, END);
        } else {
                put_code(&e, END);
        }
        if (e.n_bits > 0)
                buf_addc(out, (char)e.bits);
        return buf_ok(out) ? 0 : -ENOMEM;
}

/* ---- decoder ---- */

#define NONE CODES

struct decoder {
        const uint8_t *p, *end;
        uint32_t bits, n_bits;
        unsigned width, hi, last; /* last: the code before, NONE after a clear or with a full table */
        uint16_t prefix[CODES];
        uint8_t suffix[CODES];
        uint8_t text[CODES + 1]; /* the expansion of a code, at the end */
};

static int get_code(struct decoder *d, unsigned *ret)
{
        while (d->n_bits < d->width) {
                if (d->p == d->end)
                        return -EBADMSG;
                d->bits |= (uint32_t)*d->p++ << d->n_bits;
                d->n_bits += 8;
        }
        *ret = d->bits & ((1u << d->width) - 1);
        d->bits >>= d->width;
        d->n_bits -= d->width;
        return 0;
}

/* Where in text the bytes of @code begin; NULL: there is no such code. A prefix is always a smaller code, so this ends. */
static const uint8_t *expand(struct decoder *d, unsigned code)
{
        uint8_t *at = d->text + sizeof(d->text);
        bool is_next = code >= CLEAR && code == d->hi && d->last != NONE; /* its own first byte follows */
        unsigned c = is_next ? d->last : code;

        if (code >= CLEAR && code > d->hi)
                return NULL;
        if (is_next)
                at--;
        for (; c >= CLEAR; c = d->prefix[c])
                *--at = d->suffix[c];
        *--at = (uint8_t)c;
        if (is_next)
                d->text[sizeof(d->text) - 1] = *at;
        return at;
}

/* The entry that a code completes, and the width of the one that follows. */
static void learn(struct decoder *d, unsigned code, uint8_t first)
{
        if (d->last != NONE) {
                d->prefix[d->hi] = (uint16_t)d->last;
                d->suffix[d->hi] = first;
        }
        d->last = code;
        d->hi++;
        if (d->hi < 1u << d->width)
                return;
        if (d->width < WIDTH_MAX) {
                d->width++;
        } else {
                d->last = NONE;
                d->hi--;
        }
}

int lzw_decode(struct buf *out, const uint8_t *bytes, size_t n, size_t max)
{
        struct decoder d = { .p = bytes, .end = bytes + n, .width = WIDTH_MIN, .hi = END, .last = NONE };
        size_t from = out->len;

        for (;;) {
                const uint8_t *at;
                unsigned code = 0;
                size_t len;

                if (get_code(&d, &code) < 0)
                        return -EBADMSG;
                if (code == END)
                        return buf_ok(out) ? 0 : -ENOMEM;
                if (code == CLEAR) {
                        d.width = WIDTH_MIN;
                        d.hi = END;
                        d.last = NONE;
                        continue;
                }
                at = expand(&d, code);
                if (!at)
                        return -EBADMSG;
                len = (size_t)(d.text + sizeof(d.text) - at);
                if (len > max - (out->len - from))
                        return -E2BIG;
                buf_add(out, at, len);
                if (!buf_ok(out))
                        return -ENOMEM;
                learn(&d, code, *at);
        }
}
