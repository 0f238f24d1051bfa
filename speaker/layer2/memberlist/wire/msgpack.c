/* SPDX-License-Identifier: Apache-2.0 */
/* Instantiates msgpack-c's parser template with callbacks that do not allocate, and wraps its packer. The
 * template builds the read_* and parser_* names by token pasting, so they cannot be renamed. */
#include "speaker/layer2/memberlist/wire/msgpack.h"

#include <errno.h>
#include <string.h>

#include <msgpack/pack.h>
#include <msgpack/unpack.h>
#include <msgpack/unpack_define.h>

/* One parsed msgpack value. */
struct unpack_value {
        enum { VALUE_NIL, VALUE_BOOL, VALUE_INT, VALUE_HUGE, VALUE_RAW, VALUE_OUTER, VALUE_OTHER } kind;
        /* The value of an integer or boolean. Integers above INT64_MAX have kind VALUE_HUGE instead. */
        int64_t i;
        struct memberlist_bytes raw;
};

/* The parser's state while it fills one struct. */
struct unpack_state {
        const struct memberlist_field *fields;
        size_t n_fields;
        uint8_t *ret;
        size_t n_values;
        size_t n_items; /* elements seen so far in the outermost array */
        /* The outermost container has been entered; any further container is nested and is skipped. */
        bool inside;
};

/* ---- Callbacks for msgpack-c's parser ---- */

static inline int on_value(struct unpack_state *r, struct unpack_value *ret, struct unpack_value v)
{
        *ret = v;
        return ++r->n_values <= MEMBERLIST_UNPACK_VALUES_MAX ? 0 : -1;
}

static inline int on_int(struct unpack_state *r, struct unpack_value *ret, int64_t i)
{
        return on_value(r, ret, (struct unpack_value){ .kind = VALUE_INT, .i = i });
}

static inline int on_raw(struct unpack_state *r, struct unpack_value *ret, const char *p, unsigned n)
{
        /* The parser's pointer is undefined for an empty string. Use a non-null pointer, because nullptr
         * means nil. */
        const void *at = n > 0 ? p : "";

        return on_value(r, ret, (struct unpack_value){ .kind = VALUE_RAW, .raw = { at, n } });
}

static inline int on_container(struct unpack_state *r, struct unpack_value *ret)
{
        bool outer = !r->inside;

        r->inside = true;
        return on_value(r, ret, (struct unpack_value){ .kind = outer ? VALUE_OUTER : VALUE_OTHER });
}

static inline int store_number(const struct unpack_value *v, uint64_t max, uint64_t *ret)
{
        if (v->kind != VALUE_INT || v->i < 0 || (uint64_t)v->i > max)
                return -1;
        *ret = (uint64_t)v->i;
        return 0;
}

static int store_uint(uint8_t *at, enum memberlist_field_type type, const struct unpack_value *v)
{
        static const uint32_t max[] = {
                [MEMBERLIST_FIELD_U8] = UINT8_MAX,
                [MEMBERLIST_FIELD_U16] = UINT16_MAX,
                [MEMBERLIST_FIELD_U32] = UINT32_MAX,
        };
        uint64_t n = 0;

        if (store_number(v, max[type], &n) < 0)
                return -1;
        if (type == MEMBERLIST_FIELD_U8)
                *at = (uint8_t)n;
        else if (type == MEMBERLIST_FIELD_U16)
                memcpy(at, &(uint16_t){ (uint16_t)n }, sizeof(uint16_t));
        else
                memcpy(at, &(uint32_t){ (uint32_t)n }, sizeof(uint32_t));
        return 0;
}

static int store(struct unpack_state *r, const struct memberlist_field *f, const struct unpack_value *v)
{
        static const size_t sizes[] = {
                [MEMBERLIST_FIELD_BYTES] = sizeof(struct memberlist_bytes),
                [MEMBERLIST_FIELD_U8] = sizeof(uint8_t),
                [MEMBERLIST_FIELD_U16] = sizeof(uint16_t),
                [MEMBERLIST_FIELD_U32] = sizeof(uint32_t),
                [MEMBERLIST_FIELD_INT] = sizeof(int64_t),
                [MEMBERLIST_FIELD_BOOL] = sizeof(bool),
        };
        uint8_t *at = r->ret + f->offset;
        bool flag;

        if (v->kind == VALUE_NIL) {
                memset(at, 0, sizes[f->type]);
                return 0;
        }
        switch (f->type) {
        case MEMBERLIST_FIELD_BYTES:
                if (v->kind != VALUE_RAW)
                        return -1;
                memcpy(at, &v->raw, sizeof(v->raw));
                return 0;
        case MEMBERLIST_FIELD_U8:
        case MEMBERLIST_FIELD_U16:
        case MEMBERLIST_FIELD_U32: return store_uint(at, f->type, v);
        case MEMBERLIST_FIELD_INT:
                if (v->kind != VALUE_INT)
                        return -1;
                memcpy(at, &v->i, sizeof(v->i));
                return 0;
        case MEMBERLIST_FIELD_BOOL:
                if (v->kind != VALUE_BOOL && v->kind != VALUE_INT)
                        return -1;
                if (v->i != 0 && v->i != 1)
                        return -1;
                flag = v->i == 1;
                memcpy(at, &flag, sizeof(flag));
                return 0;
        }
        return -1;
}

static inline int on_map_item(struct unpack_state *r, const struct unpack_value *map,
        const struct unpack_value *key, const struct unpack_value *v)
{
        if (map->kind != VALUE_OUTER)
                return 0;
        if (key->kind != VALUE_RAW)
                return -1;
        for (size_t i = 0; i < r->n_fields; i++) {
                const char *name = r->fields[i].name;

                if (key->raw.n == strlen(name) && memcmp(key->raw.p, name, key->raw.n) == 0)
                        return store(r, &r->fields[i], v);
        }
        return 0;
}

static inline int on_array_item(
        struct unpack_state *r, const struct unpack_value *array, const struct unpack_value *v)
{
        size_t i;

        if (array->kind != VALUE_OUTER)
                return 0;
        i = r->n_items++;
        return i < r->n_fields ? store(r, &r->fields[i], v) : 0;
}

#define read_uint8(r, d, o)        on_int(r, o, d)
#define read_uint16(r, d, o)       on_int(r, o, d)
#define read_uint32(r, d, o)       on_int(r, o, d)
#define read_int8(r, d, o)         on_int(r, o, d)
#define read_int16(r, d, o)        on_int(r, o, d)
#define read_int32(r, d, o)        on_int(r, o, d)
#define read_int64(r, d, o)        on_int(r, o, d)
#define read_float(r, d, o)        ((void)(d), on_value(r, o, (struct unpack_value){ .kind = VALUE_OTHER }))
#define read_double(r, d, o)       ((void)(d), on_value(r, o, (struct unpack_value){ .kind = VALUE_OTHER }))
#define read_nil(r, o)             on_value(r, o, (struct unpack_value){ .kind = VALUE_NIL })
#define read_true(r, o)            on_value(r, o, (struct unpack_value){ .kind = VALUE_BOOL, .i = 1 })
#define read_false(r, o)           on_value(r, o, (struct unpack_value){ .kind = VALUE_BOOL })
#define read_array(r, n, o)        ((void)(n), on_container(r, o))
#define read_map(r, n, o)          ((void)(n), on_container(r, o))
#define read_array_item(r, c, v)   on_array_item(r, c, &(v))
#define read_map_item(r, c, k, v)  on_map_item(r, c, &(k), &(v))
#define read_str(r, base, p, n, o) ((void)(base), on_raw(r, o, p, n))
#define read_bin(r, base, p, n, o) ((void)(base), on_raw(r, o, p, n))
#define read_ext(r, base, p, n, o) \
        ((void)(base), (void)(p), (void)(n), on_value(r, o, (struct unpack_value){ .kind = VALUE_OTHER }))

static inline int read_uint64(struct unpack_state *r, uint64_t d, struct unpack_value *ret)
{
        if (d > INT64_MAX)
                return on_value(r, ret, (struct unpack_value){ .kind = VALUE_HUGE });
        return on_int(r, ret, (int64_t)d);
}

static inline struct unpack_value read_root(const struct unpack_state *)
{
        return (struct unpack_value){ .kind = VALUE_NIL };
}

#define msgpack_unpack_struct(name)    struct parser##name
#define msgpack_unpack_func(ret, name) [[maybe_unused]] static inline ret parser##name
#define msgpack_unpack_callback(name)  read##name
#define msgpack_unpack_object          struct unpack_value
#define msgpack_unpack_user            struct unpack_state
#include <msgpack/unpack_template.h>

int memberlist_unpack(void *ret, const struct memberlist_field *fields, size_t n_fields, const uint8_t *bytes,
        size_t n, size_t *ret_used)
{
        struct parser_context p;
        size_t used = 0;
        struct unpack_value top;
        int r;

        p.user = (struct unpack_state){ .fields = fields, .n_fields = n_fields, .ret = ret };
        parser_init(&p);
        r = n > 0 ? parser_execute(&p, (const char *)bytes, n, &used) : 0;
        if (r < 0)
                return -EBADMSG;
        if (r == 0)
                return -EAGAIN;
        top = parser_data(&p);
        if (top.kind != VALUE_OUTER && top.kind != VALUE_NIL)
                return -EBADMSG;
        *ret_used = used;
        return 0;
}

/* ---- Encoding ---- */

static int on_write(void *out, const char *bytes, size_t n)
{
        buf_add(out, bytes, n);
        return 0;
}

#define PACKER(out) (&(msgpack_packer){ .data = (out), .callback = on_write })

void memberlist_pack_map(struct buf *out, unsigned n)
{
        msgpack_pack_map(PACKER(out), n);
}

void memberlist_pack_str(struct buf *out, struct memberlist_bytes text)
{
        msgpack_pack_v4raw(PACKER(out), text.n);
        buf_add(out, text.p, text.n);
}

void memberlist_pack_key(struct buf *out, const char *name)
{
        memberlist_pack_str(out, (struct memberlist_bytes){ (const uint8_t *)name, strlen(name) });
}

void memberlist_pack_bytes(struct buf *out, struct memberlist_bytes bytes)
{
        if (bytes.p)
                memberlist_pack_str(out, bytes);
        else
                msgpack_pack_nil(PACKER(out));
}

void memberlist_pack_uint(struct buf *out, uint32_t v)
{
        msgpack_pack_uint32(PACKER(out), v);
}

void memberlist_pack_int(struct buf *out, int64_t v)
{
        if (v <= INT8_MAX)
                msgpack_pack_int64(PACKER(out), v); /* a one-byte or negative integer */
        else if (v <= INT16_MAX)
                msgpack_pack_fix_int16(PACKER(out), (int16_t)v);
        else if (v <= INT32_MAX)
                msgpack_pack_fix_int32(PACKER(out), (int32_t)v);
        else
                msgpack_pack_fix_int64(PACKER(out), v);
}

void memberlist_pack_bool(struct buf *out, bool v)
{
        if (v)
                msgpack_pack_true(PACKER(out));
        else
                msgpack_pack_false(PACKER(out));
}
