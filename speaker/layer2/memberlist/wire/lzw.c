/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the LZW encoder and decoder. Both track "hi", the highest defined code, and widen the codes when
 * hi no longer fits in the current code width. The encoder starts a new table when all 12-bit codes are used.
 * The decoder also accepts input from encoders that continue with the full table. */
#include "speaker/layer2/memberlist/wire/lzw.h"

#include <errno.h>
#include <string.h>

constexpr int CLEAR = 256;
constexpr int END = 257;
constexpr int WIDTH_MIN = 9;
constexpr int WIDTH_MAX = 12;
constexpr int CODES = 1 << WIDTH_MAX;
constexpr int SLOTS = 1 << 13; /* twice the number of codes, to keep hash probes short */

/* ---- Encoder ---- */

struct lzw_encoder {
        struct buf *out;
        uint32_t bits, n_bits; /* Pending output bits; fewer than 8 remain after each code. */
        unsigned width, hi;
        /* Hash table of (prefix code, byte) << 12 | code. 0 marks a free slot; no entry is 0, because codes
         * start at 258. */
        uint32_t slots[SLOTS];
};

static void put_code(struct lzw_encoder *e, unsigned code)
{
        e->bits |= code << e->n_bits;
        for (e->n_bits += e->width; e->n_bits >= 8; e->n_bits -= 8) {
                buf_addc(e->out, (char)e->bits);
                e->bits >>= 8;
        }
}

static void start_table(struct lzw_encoder *e)
{
        e->width = WIDTH_MIN;
        e->hi = END;
        memset(e->slots, 0, sizeof(e->slots));
}

/* Advances the table after each data code. Returns false if the table was full and has been cleared. */
static bool advance_table(struct lzw_encoder *e)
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

/* Returns the slot that holds @pair, or the free slot where @pair belongs. */
static uint32_t *find_slot(struct lzw_encoder *e, uint32_t pair)
{
        uint32_t at = (pair * 2654435761u) >> 19; /* the upper 13 bits of Knuth's multiplicative hash */

        while (e->slots[at] != 0 && e->slots[at] >> WIDTH_MAX != pair)
                at = (at + 1) & (SLOTS - 1);
        return &e->slots[at];
}

void lzw_encode(struct buf *out, const uint8_t *bytes, size_t n)
{
        struct lzw_encoder e = { .out = out };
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
                if (advance_table(&e))
                        *slot = pair << WIDTH_MAX | e.hi;
                code = bytes[i];
        }
        if (n > 0) {
                put_code(&e, code);
                /* Called only to update the code width for the end code; no entry is added. */
                (void)advance_table(&e);
                put_code(&e, END);
        } else {
                put_code(&e, END);
        }
        if (e.n_bits > 0)
                buf_addc(out, (char)e.bits);
}

/* ---- Decoder ---- */

constexpr int NONE = CODES;

struct lzw_decoder {
        const uint8_t *p, *end;
        uint32_t bits, n_bits;
        /* last is the previous code, or NONE after a clear code or when the table is full. */
        unsigned width, hi, last;
        uint16_t prefix[CODES];
        uint8_t suffix[CODES];
        uint8_t text[CODES + 1]; /* The expansion of the current code, aligned to the end of the array. */
};

static int get_code(struct lzw_decoder *d, unsigned *ret)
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

/* Expands @code into d->text and returns its first byte's address, or nullptr if the code is undefined. The
 * loop terminates because a prefix is always a smaller code. */
static const uint8_t *expand(struct lzw_decoder *d, unsigned code)
{
        uint8_t *at = d->text + sizeof(d->text);
        /* The code is the one being defined. It expands to the previous string followed by that string's
         * first byte. */
        bool is_next = code >= CLEAR && code == d->hi && d->last != NONE;
        unsigned c = is_next ? d->last : code;

        if (code >= CLEAR && code > d->hi)
                return nullptr;
        if (is_next)
                at--;
        for (; c >= CLEAR; c = d->prefix[c])
                *--at = d->suffix[c];
        *--at = (uint8_t)c;
        if (is_next)
                d->text[sizeof(d->text) - 1] = *at;
        return at;
}

/* Adds the table entry that @code completes, and updates the width for the next code. */
static void add_table_entry(struct lzw_decoder *d, unsigned code, uint8_t first)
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
        struct lzw_decoder d = { .p = bytes, .end = bytes + n, .width = WIDTH_MIN, .hi = END, .last = NONE };
        size_t from = out->len;

        for (;;) {
                const uint8_t *at;
                unsigned code = 0;
                size_t len;

                if (get_code(&d, &code) < 0)
                        return -EBADMSG;
                if (code == END)
                        return 0;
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
                add_table_entry(&d, code, *at);
        }
}
