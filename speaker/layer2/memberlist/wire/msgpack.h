/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* msgpack - reads and writes msgpack structs as memberlist encodes them. Pure: no I/O, clock or logging.
 *
 * A struct is read according to a table of fields. Parsing uses msgpack-c's state machine with callbacks that
 * keep pointers into the input, so nothing is allocated, whatever lengths the input declares. A struct is
 * written value by value with msgpack-c's packer, using the raw types of the old spec and Go's widths for
 * signed integers. */
#include "common/base/base.h"
#include "common/base/buf.h"
#include "speaker/layer2/memberlist/wire/msg.h"

/* Maximum values in one struct, including nested values. memberlist sends at most 20. */
constexpr int MEMBERLIST_UNPACK_VALUES_MAX = 1024;

enum memberlist_field_type {
        MEMBERLIST_FIELD_BYTES, /* struct memberlist_bytes, from raw, str or bin */
        MEMBERLIST_FIELD_U8, /* uint8_t */
        MEMBERLIST_FIELD_U16, /* uint16_t */
        MEMBERLIST_FIELD_U32, /* uint32_t */
        MEMBERLIST_FIELD_INT, /* int64_t */
        MEMBERLIST_FIELD_BOOL, /* bool */
};

/* Describes one struct field. A table must list the fields in the Go struct's declaration order, because a
 * struct may be encoded as an array. */
struct memberlist_field {
        const char *name;
        enum memberlist_field_type type;
        size_t offset;
};

/* Decodes one struct from the start of @bytes into *@ret, which the caller has zeroed. Missing and nil fields
 * stay zero. Unknown keys are skipped, and for a duplicate key the last value wins. Returns 0 and stores the
 * encoded length in *ret_used. Returns -EAGAIN if the input is truncated, or -EBADMSG if it is not such a
 * struct, a number is out of range or there are too many values. On failure *@ret may be partly filled. */
int memberlist_unpack(void *ret, const struct memberlist_field *fields, size_t n_fields, const uint8_t *bytes,
        size_t n, size_t *ret_used) MUST_CHECK;

/* These functions append to @out. */
void memberlist_pack_map(struct buf *out, unsigned n); /* must be followed by @n key/value pairs */
void memberlist_pack_key(struct buf *out, const char *name);
void memberlist_pack_str(struct buf *out, struct memberlist_bytes text); /* never writes nil */
/* Writes nil if bytes.p is nullptr. */
void memberlist_pack_bytes(struct buf *out, struct memberlist_bytes bytes);
void memberlist_pack_uint(struct buf *out, uint32_t v);
/* Encodes like Go's int: values above 127 use the signed formats. */
void memberlist_pack_int(struct buf *out, int64_t v);
void memberlist_pack_bool(struct buf *out, bool v);
