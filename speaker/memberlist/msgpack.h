/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* fields - msgpack structs in the dialect of a memberlist ring: read by a table of fields, written piece by piece. Pure.
 *
 * Parsing is msgpack-c's own state machine with callbacks that keep pointers into the given bytes: nothing is allocated,
 * whatever lengths are claimed. Writing is its packer with the raw types of the old spec and Go's widths for signed numbers. */
#include "common/base/base.h"
#include "common/base/buf.h"
#include "speaker/memberlist/msg.h"

#define FIELDS_VALUES_MAX 1024 /* values in one struct, nested ones too; memberlist sends at most 20 */

enum field_type {
        FIELD_BYTES, /* struct gossip_bytes: raw, str or bin */
        FIELD_U8, /* uint8_t */
        FIELD_U16, /* uint16_t */
        FIELD_U32, /* uint32_t */
        FIELD_INT, /* int64_t */
        FIELD_BOOL, /* bool */
};

struct field { /* in the order in which the Go struct declares them, for structs that come as arrays */
        const char *name;
        enum field_type type;
        size_t offset;
};

/* Reads one struct from the front of @bytes into *@ret, which the caller has zeroed: what is missing or nil stays so.
 * Unknown keys are skipped; of a key that comes twice the last counts. 0 and its length in *ret_used; -EAGAIN: it is cut
 * off; -EBADMSG: no such struct, a number out of its range, too many values. On failure
 * *@ret is half filled. */
int fields_read(void *ret, const struct field *fields, size_t n_fields, const uint8_t *bytes, size_t n,
        size_t *ret_used) MUST_CHECK;

/* Appends; errors stick to @out. */
void fields_put_map(struct buf *out, unsigned n); /* n pairs follow: key, value */
void fields_put_key(struct buf *out, const char *name);
void fields_put_str(struct buf *out, struct gossip_bytes text); /* never nil */
void fields_put_bytes(struct buf *out, struct gossip_bytes bytes); /* nil when p is NULL */
void fields_put_uint(struct buf *out, uint32_t v);
void fields_put_int(struct buf *out, int64_t v); /* Go's int: signed forms beyond 127 */
void fields_put_bool(struct buf *out, bool v);
