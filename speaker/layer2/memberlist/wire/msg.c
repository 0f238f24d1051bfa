/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the memberlist message codec. Decoding is driven by one field table per message type. */
#include "speaker/layer2/memberlist/wire/msg.h"

#include <errno.h>
#include <string.h>

#include "speaker/layer2/memberlist/wire/msgpack.h"

/* Field tables for decoding. All of these message types decode into struct memberlist_msg. */
#define F(field, kind, member) { field, kind, offsetof(struct memberlist_msg, member) }
static const struct memberlist_field ping_fields[] = {
        F("SeqNo", MEMBERLIST_FIELD_U32, seq),
        F("Node", MEMBERLIST_FIELD_BYTES, node),
        F("SourceAddr", MEMBERLIST_FIELD_BYTES, source_addr),
        F("SourcePort", MEMBERLIST_FIELD_U16, source_port),
        F("SourceNode", MEMBERLIST_FIELD_BYTES, source_node),
};
static const struct memberlist_field indirect_fields[] = {
        F("SeqNo", MEMBERLIST_FIELD_U32, seq),
        F("Target", MEMBERLIST_FIELD_BYTES, addr),
        F("Port", MEMBERLIST_FIELD_U16, port),
        F("Node", MEMBERLIST_FIELD_BYTES, node),
        F("Nack", MEMBERLIST_FIELD_BOOL, nack),
        F("SourceAddr", MEMBERLIST_FIELD_BYTES, source_addr),
        F("SourcePort", MEMBERLIST_FIELD_U16, source_port),
        F("SourceNode", MEMBERLIST_FIELD_BYTES, source_node),
};
static const struct memberlist_field ack_fields[] = {
        F("SeqNo", MEMBERLIST_FIELD_U32, seq),
        F("Payload", MEMBERLIST_FIELD_BYTES, payload),
};
static const struct memberlist_field suspect_fields[] = {
        /* Dead messages use this table too. */
        F("Incarnation", MEMBERLIST_FIELD_U32, incarnation),
        F("Node", MEMBERLIST_FIELD_BYTES, node),
        F("From", MEMBERLIST_FIELD_BYTES, from),
};
static const struct memberlist_field alive_fields[] = {
        F("Incarnation", MEMBERLIST_FIELD_U32, incarnation),
        F("Node", MEMBERLIST_FIELD_BYTES, node),
        F("Addr", MEMBERLIST_FIELD_BYTES, addr),
        F("Port", MEMBERLIST_FIELD_U16, port),
        F("Meta", MEMBERLIST_FIELD_BYTES, meta),
        F("Vsn", MEMBERLIST_FIELD_BYTES, vsn),
};
static const struct memberlist_field err_fields[] = {
        F("Error", MEMBERLIST_FIELD_BYTES, error),
};
#undef F

static const struct {
        const struct memberlist_field *fields;
        size_t n;
} msg_fields[] = {
        [MEMBERLIST_MSG_PING] = { ping_fields, ARRAY_LEN(ping_fields) },
        [MEMBERLIST_MSG_INDIRECT_PING] = { indirect_fields, ARRAY_LEN(indirect_fields) },
        [MEMBERLIST_MSG_ACK] = { ack_fields, ARRAY_LEN(ack_fields) },
        [MEMBERLIST_MSG_SUSPECT] = { suspect_fields, ARRAY_LEN(suspect_fields) },
        [MEMBERLIST_MSG_ALIVE] = { alive_fields, ARRAY_LEN(alive_fields) },
        [MEMBERLIST_MSG_DEAD] = { suspect_fields, ARRAY_LEN(suspect_fields) },
        [MEMBERLIST_MSG_NACK] = { ack_fields, 1 },
        [MEMBERLIST_MSG_ERR] = { err_fields, ARRAY_LEN(err_fields) },
};

int memberlist_msg_decode_stream(struct memberlist_msg *ret, const uint8_t *bytes, size_t n, size_t *ret_used)
{
        struct memberlist_msg m = {};
        size_t used = 0;
        int r;

        if (n == 0)
                return -EAGAIN;
        m.type = bytes[0];
        if (m.type >= ARRAY_LEN(msg_fields) || !msg_fields[m.type].fields)
                return -ENOTSUP;
        r = memberlist_unpack(&m, msg_fields[m.type].fields, msg_fields[m.type].n, bytes + 1, n - 1, &used);
        if (r < 0)
                return r;
        if (m.type == MEMBERLIST_MSG_ALIVE && m.vsn.n != MEMBERLIST_VSN_LEN)
                return -EBADMSG;

        *ret_used = used + 1;
        *ret = m;
        return 0;
}

int memberlist_msg_decode(struct memberlist_msg *ret, const uint8_t *bytes, size_t n)
{
        size_t used;
        int r;

        if (n > 0 && bytes[0] == MEMBERLIST_MSG_USER) {
                *ret = (struct memberlist_msg){ .type = MEMBERLIST_MSG_USER,
                        .payload = { bytes + 1, n - 1 } };
                return 0;
        }
        r = memberlist_msg_decode_stream(ret, bytes, n, &used);
        return r == -EAGAIN ? -EBADMSG : r;
}

/* ---- Encoding (keys in ascending order, as Go's encoder sorts them) ---- */

static void put_str(struct buf *out, const char *key, struct memberlist_bytes v)
{
        memberlist_pack_key(out, key);
        memberlist_pack_str(out, v);
}

static void put_bytes(struct buf *out, const char *key, struct memberlist_bytes v)
{
        memberlist_pack_key(out, key);
        memberlist_pack_bytes(out, v);
}

static void put_uint(struct buf *out, const char *key, uint32_t v)
{
        memberlist_pack_key(out, key);
        memberlist_pack_uint(out, v);
}

static unsigned count_source_fields(const struct memberlist_msg *m)
{
        return (m->source_addr.n > 0) + (m->source_node.n > 0) + (m->source_port > 0);
}

static void put_source(struct buf *out, const struct memberlist_msg *m)
{
        if (m->source_addr.n > 0)
                put_str(out, "SourceAddr", m->source_addr);
        if (m->source_node.n > 0)
                put_str(out, "SourceNode", m->source_node);
        if (m->source_port > 0)
                put_uint(out, "SourcePort", m->source_port);
}

static void put_ping(struct buf *out, const struct memberlist_msg *m)
{
        memberlist_pack_map(out, 2 + count_source_fields(m));
        put_str(out, "Node", m->node);
        put_uint(out, "SeqNo", m->seq);
        put_source(out, m);
}

static void put_indirect(struct buf *out, const struct memberlist_msg *m)
{
        memberlist_pack_map(out, 5 + count_source_fields(m));
        memberlist_pack_key(out, "Nack");
        memberlist_pack_bool(out, m->nack);
        put_str(out, "Node", m->node);
        put_uint(out, "Port", m->port);
        put_uint(out, "SeqNo", m->seq);
        put_source(out, m);
        put_bytes(out, "Target", m->addr);
}

static void put_suspect(struct buf *out, const struct memberlist_msg *m)
{
        memberlist_pack_map(out, 3);
        put_str(out, "From", m->from);
        put_uint(out, "Incarnation", m->incarnation);
        put_str(out, "Node", m->node);
}

static void put_alive(struct buf *out, const struct memberlist_msg *m)
{
        memberlist_pack_map(out, 6);
        put_bytes(out, "Addr", m->addr);
        put_uint(out, "Incarnation", m->incarnation);
        put_bytes(out, "Meta", m->meta);
        put_str(out, "Node", m->node);
        put_uint(out, "Port", m->port);
        put_bytes(out, "Vsn", m->vsn);
}

void memberlist_msg_encode(struct buf *out, const struct memberlist_msg *m)
{
        buf_addc(out, (char)m->type);
        switch (m->type) {
        case MEMBERLIST_MSG_PING: put_ping(out, m); break;
        case MEMBERLIST_MSG_INDIRECT_PING: put_indirect(out, m); break;
        case MEMBERLIST_MSG_ACK:
                memberlist_pack_map(out, 2);
                put_bytes(out, "Payload", m->payload);
                put_uint(out, "SeqNo", m->seq);
                break;
        case MEMBERLIST_MSG_NACK:
                memberlist_pack_map(out, 1);
                put_uint(out, "SeqNo", m->seq);
                break;
        case MEMBERLIST_MSG_SUSPECT:
        case MEMBERLIST_MSG_DEAD: put_suspect(out, m); break;
        case MEMBERLIST_MSG_ALIVE: put_alive(out, m); break;
        case MEMBERLIST_MSG_USER: buf_add(out, m->payload.p, m->payload.n); break;
        case MEMBERLIST_MSG_ERR:
                memberlist_pack_map(out, 1);
                put_str(out, "Error", m->error);
                break;
        case MEMBERLIST_MSG_PUSH_PULL:
        case MEMBERLIST_MSG_COMPOUND:
        case MEMBERLIST_MSG_COMPRESS:
        case MEMBERLIST_MSG_ENCRYPT:
        case MEMBERLIST_MSG_HAS_CRC:
        case MEMBERLIST_MSG_HAS_LABEL: assert(!"this message type is encoded by packet.c");
        }
}

/* ---- Push/pull ---- */

void memberlist_push_pull_encode(struct buf *out, bool join, size_t n)
{
        buf_addc(out, (char)MEMBERLIST_MSG_PUSH_PULL);
        memberlist_pack_map(out, 3);
        memberlist_pack_key(out, "Join");
        memberlist_pack_bool(out, join);
        memberlist_pack_key(out, "Nodes");
        memberlist_pack_int(out, (int64_t)n);
        memberlist_pack_key(out, "UserStateLen");
        memberlist_pack_int(out, 0);
}

void memberlist_entry_encode(struct buf *out, const struct memberlist_entry *e)
{
        memberlist_pack_map(out, 7);
        put_bytes(out, "Addr", e->addr);
        put_uint(out, "Incarnation", e->incarnation);
        put_bytes(out, "Meta", e->meta);
        put_str(out, "Name", e->name);
        put_uint(out, "Port", e->port);
        memberlist_pack_key(out, "State");
        memberlist_pack_int(out, e->state);
        put_bytes(out, "Vsn", e->vsn);
}

/* Decodes a struct at the reader's position. The reader advances only on success. */
static int read_struct(
        void *ret, const struct memberlist_field *fields, size_t n_fields, struct memberlist_reader *r)
{
        size_t used = 0;
        int rc = memberlist_unpack(ret, fields, n_fields, r->p + r->offset, r->n - r->offset, &used);

        if (rc == 0)
                r->offset += used;
        return rc;
}

int memberlist_push_pull_decode(struct memberlist_push_pull *ret, struct memberlist_reader *r)
{
        struct push_pull_header {
                int64_t nodes, user_len;
                bool join;
        } h = {};
        static const struct memberlist_field fields[] = {
                { "Nodes", MEMBERLIST_FIELD_INT, offsetof(struct push_pull_header, nodes) },
                { "UserStateLen", MEMBERLIST_FIELD_INT, offsetof(struct push_pull_header, user_len) },
                { "Join", MEMBERLIST_FIELD_BOOL, offsetof(struct push_pull_header, join) },
        };
        struct memberlist_reader at = *r;
        int rc = read_struct(&h, fields, ARRAY_LEN(fields), &at);

        if (rc < 0)
                return rc;
        if (h.nodes < 0 || h.nodes > MEMBERLIST_NODES_MAX || h.user_len < 0 ||
                h.user_len > MEMBERLIST_PUSH_PULL_MAX)
                return -EBADMSG;

        *r = at;
        *ret = (struct memberlist_push_pull){ (size_t)h.nodes, (size_t)h.user_len, h.join };
        return 0;
}

int memberlist_entry_decode(struct memberlist_entry *ret, struct memberlist_reader *r)
{
        struct decoded_entry {
                struct memberlist_entry e;
                int64_t state;
        } raw = {};
        static const struct memberlist_field fields[] = {
                { "Name", MEMBERLIST_FIELD_BYTES, offsetof(struct decoded_entry, e.name) },
                { "Addr", MEMBERLIST_FIELD_BYTES, offsetof(struct decoded_entry, e.addr) },
                { "Port", MEMBERLIST_FIELD_U16, offsetof(struct decoded_entry, e.port) },
                { "Meta", MEMBERLIST_FIELD_BYTES, offsetof(struct decoded_entry, e.meta) },
                { "Incarnation", MEMBERLIST_FIELD_U32, offsetof(struct decoded_entry, e.incarnation) },
                { "State", MEMBERLIST_FIELD_INT, offsetof(struct decoded_entry, state) },
                { "Vsn", MEMBERLIST_FIELD_BYTES, offsetof(struct decoded_entry, e.vsn) },
        };
        int rc = read_struct(&raw, fields, ARRAY_LEN(fields), r);

        if (rc < 0)
                return rc;
        *ret = raw.e;
        ret->state = raw.state < 0 || raw.state > MEMBERLIST_STATE_LEFT ? -1 : (int)raw.state;
        if (ret->vsn.n != MEMBERLIST_VSN_LEN)
                ret->vsn = (struct memberlist_bytes){ nullptr, 0 };
        return 0;
}

int memberlist_user_header_decode(size_t *ret_len, struct memberlist_reader *r)
{
        int64_t len = 0;
        static const struct memberlist_field fields[] = { { "UserMsgLen", MEMBERLIST_FIELD_INT, 0 } };
        struct memberlist_reader at = *r;
        int rc = read_struct(&len, fields, ARRAY_LEN(fields), &at);

        if (rc < 0)
                return rc;
        if (len < 0 || len > MEMBERLIST_PUSH_PULL_MAX)
                return -EBADMSG;

        *r = at;
        *ret_len = (size_t)len;
        return 0;
}

int memberlist_compress_decode(struct memberlist_bytes *ret, const uint8_t *bytes, size_t n, size_t *ret_used)
{
        struct compress_header {
                struct memberlist_bytes buf;
                uint8_t algo;
        } h = {};
        static const struct memberlist_field fields[] = {
                { "Algo", MEMBERLIST_FIELD_U8, offsetof(struct compress_header, algo) },
                { "Buf", MEMBERLIST_FIELD_BYTES, offsetof(struct compress_header, buf) },
        };
        size_t used = 0;
        int rc = memberlist_unpack(&h, fields, ARRAY_LEN(fields), bytes, n, &used);

        if (rc < 0)
                return rc;
        if (h.algo != 0 || h.buf.n == 0)
                return -EBADMSG;
        *ret = h.buf;
        *ret_used = used;
        return 0;
}

void memberlist_compress_encode(struct buf *out, struct memberlist_bytes lzw)
{
        buf_addc(out, (char)MEMBERLIST_MSG_COMPRESS);
        memberlist_pack_map(out, 2);
        put_uint(out, "Algo", 0);
        put_bytes(out, "Buf", lzw);
}
