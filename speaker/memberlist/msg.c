/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the memberlist message codec. Decoding is driven by one field table per message type. */
#include "speaker/memberlist/msg.h"

#include <errno.h>
#include <string.h>

#include "speaker/memberlist/msgpack.h"

/* Field tables for decoding. All of these message types decode into struct memberlist_msg. */
#define F(field, kind, member) \
        { \
                field, kind, offsetof(struct gossip_msg, member) \
        }
static const struct field ping_fields[] = {
        F("SeqNo", FIELD_U32, seq),
        F("Node", FIELD_BYTES, node),
        F("SourceAddr", FIELD_BYTES, source_addr),
        F("SourcePort", FIELD_U16, source_port),
        F("SourceNode", FIELD_BYTES, source_node),
};
static const struct field indirect_fields[] = {
        F("SeqNo", FIELD_U32, seq),
        F("Target", FIELD_BYTES, addr),
        F("Port", FIELD_U16, port),
        F("Node", FIELD_BYTES, node),
        F("Nack", FIELD_BOOL, nack),
        F("SourceAddr", FIELD_BYTES, source_addr),
        F("SourcePort", FIELD_U16, source_port),
        F("SourceNode", FIELD_BYTES, source_node),
};
static const struct field ack_fields[] = {
        F("SeqNo", FIELD_U32, seq),
        F("Payload", FIELD_BYTES, payload),
};
static const struct field suspect_fields[] = {
        /* Dead messages use this table too. */
        F("Incarnation", FIELD_U32, incarnation),
        F("Node", FIELD_BYTES, node),
        F("From", FIELD_BYTES, from),
};
static const struct field alive_fields[] = {
        F("Incarnation", FIELD_U32, incarnation),
        F("Node", FIELD_BYTES, node),
        F("Addr", FIELD_BYTES, addr),
        F("Port", FIELD_U16, port),
        F("Meta", FIELD_BYTES, meta),
        F("Vsn", FIELD_BYTES, vsn),
};
static const struct field err_fields[] = {
        F("Error", FIELD_BYTES, error),
};
#undef F

static const struct {
        const struct field *fields;
        size_t n;
} msg_fields[] = {
        [GOSSIP_PING] = { ping_fields, ARRAY_LEN(ping_fields) },
        [GOSSIP_INDIRECT_PING] = { indirect_fields, ARRAY_LEN(indirect_fields) },
        [GOSSIP_ACK] = { ack_fields, ARRAY_LEN(ack_fields) },
        [GOSSIP_SUSPECT] = { suspect_fields, ARRAY_LEN(suspect_fields) },
        [GOSSIP_ALIVE] = { alive_fields, ARRAY_LEN(alive_fields) },
        [GOSSIP_DEAD] = { suspect_fields, ARRAY_LEN(suspect_fields) },
        [GOSSIP_NACK] = { ack_fields, 1 },
        [GOSSIP_ERR] = { err_fields, ARRAY_LEN(err_fields) },
};

int gossip_msg_take(struct gossip_msg *ret, const uint8_t *bytes, size_t n, size_t *ret_used)
{
        struct gossip_msg m = { 0 };
        size_t used = 0;
        int r;

        if (n == 0)
                return -EAGAIN;
        m.type = bytes[0];
        if (m.type >= ARRAY_LEN(msg_fields) || !msg_fields[m.type].fields)
                return -ENOTSUP;
        r = fields_read(&m, msg_fields[m.type].fields, msg_fields[m.type].n, bytes + 1, n - 1, &used);
        if (r < 0)
                return r;
        if (m.type == GOSSIP_ALIVE && m.vsn.n != GOSSIP_VSN_LEN)
                return -EBADMSG;

        *ret_used = used + 1;
        *ret = m;
        return 0;
}

int gossip_msg_get(struct gossip_msg *ret, const uint8_t *bytes, size_t n)
{
        size_t used;
        int r;

        if (n > 0 && bytes[0] == GOSSIP_USER) {
                *ret = (struct gossip_msg){ .type = GOSSIP_USER, .payload = { bytes + 1, n - 1 } };
                return 0;
        }
        r = gossip_msg_take(ret, bytes, n, &used);
        return r == -EAGAIN ? -EBADMSG : r;
}

/* ---- Encoding (keys in ascending order, as Go's encoder sorts them) ---- */

static void put_str(struct buf *out, const char *key, struct gossip_bytes v)
{
        fields_put_key(out, key);
        fields_put_str(out, v);
}

static void put_bytes(struct buf *out, const char *key, struct gossip_bytes v)
{
        fields_put_key(out, key);
        fields_put_bytes(out, v);
}

static void put_uint(struct buf *out, const char *key, uint32_t v)
{
        fields_put_key(out, key);
        fields_put_uint(out, v);
}

static unsigned n_source(const struct gossip_msg *m)
{
        return (m->source_addr.n > 0) + (m->source_node.n > 0) + (m->source_port > 0);
}

static void put_source(struct buf *out, const struct gossip_msg *m)
{
        if (m->source_addr.n > 0)
                put_str(out, "SourceAddr", m->source_addr);
        if (m->source_node.n > 0)
                put_str(out, "SourceNode", m->source_node);
        if (m->source_port > 0)
                put_uint(out, "SourcePort", m->source_port);
}

static void put_ping(struct buf *out, const struct gossip_msg *m)
{
        fields_put_map(out, 2 + n_source(m));
        put_str(out, "Node", m->node);
        put_uint(out, "SeqNo", m->seq);
        put_source(out, m);
}

static void put_indirect(struct buf *out, const struct gossip_msg *m)
{
        fields_put_map(out, 5 + n_source(m));
        fields_put_key(out, "Nack");
        fields_put_bool(out, m->nack);
        put_str(out, "Node", m->node);
        put_uint(out, "Port", m->port);
        put_uint(out, "SeqNo", m->seq);
        put_source(out, m);
        put_bytes(out, "Target", m->addr);
}

static void put_suspect(struct buf *out, const struct gossip_msg *m)
{
        fields_put_map(out, 3);
        put_str(out, "From", m->from);
        put_uint(out, "Incarnation", m->incarnation);
        put_str(out, "Node", m->node);
}

static void put_alive(struct buf *out, const struct gossip_msg *m)
{
        fields_put_map(out, 6);
        put_bytes(out, "Addr", m->addr);
        put_uint(out, "Incarnation", m->incarnation);
        put_bytes(out, "Meta", m->meta);
        put_str(out, "Node", m->node);
        put_uint(out, "Port", m->port);
        put_bytes(out, "Vsn", m->vsn);
}

int gossip_msg_put(struct buf *out, const struct gossip_msg *m)
{
        buf_addc(out, (char)m->type);
        switch (m->type) {
        case GOSSIP_PING: put_ping(out, m); break;
        case GOSSIP_INDIRECT_PING: put_indirect(out, m); break;
        case GOSSIP_ACK:
                fields_put_map(out, 2);
                put_bytes(out, "Payload", m->payload);
                put_uint(out, "SeqNo", m->seq);
                break;
        case GOSSIP_NACK:
                fields_put_map(out, 1);
                put_uint(out, "SeqNo", m->seq);
                break;
        case GOSSIP_SUSPECT:
        case GOSSIP_DEAD: put_suspect(out, m); break;
        case GOSSIP_ALIVE: put_alive(out, m); break;
        case GOSSIP_USER: buf_add(out, m->payload.p, m->payload.n); break;
        case GOSSIP_ERR:
                fields_put_map(out, 1);
                put_str(out, "Error", m->error);
                break;
        case GOSSIP_PUSH_PULL:
        case GOSSIP_COMPOUND:
        case GOSSIP_COMPRESS:
        case GOSSIP_ENCRYPT:
        case GOSSIP_HAS_CRC:
        case GOSSIP_HAS_LABEL: assert(!"a type that is built elsewhere");
        }
        return buf_ok(out) ? 0 : -ENOMEM;
}

/* ---- Push/pull ---- */

int gossip_push_pull_put(struct buf *out, bool join, size_t n)
{
        buf_addc(out, (char)GOSSIP_PUSH_PULL);
        fields_put_map(out, 3);
        fields_put_key(out, "Join");
        fields_put_bool(out, join);
        fields_put_key(out, "Nodes");
        fields_put_int(out, (int64_t)n);
        fields_put_key(out, "UserStateLen");
        fields_put_int(out, 0);
        return buf_ok(out) ? 0 : -ENOMEM;
}

int gossip_entry_put(struct buf *out, const struct gossip_entry *e)
{
        fields_put_map(out, 7);
        put_bytes(out, "Addr", e->addr);
        put_uint(out, "Incarnation", e->incarnation);
        put_bytes(out, "Meta", e->meta);
        put_str(out, "Name", e->name);
        put_uint(out, "Port", e->port);
        fields_put_key(out, "State");
        fields_put_int(out, e->state);
        put_bytes(out, "Vsn", e->vsn);
        return buf_ok(out) ? 0 : -ENOMEM;
}

/* Decodes a struct at the reader's position. The reader advances only on success. */
static int read_struct(void *ret, const struct field *fields, size_t n_fields, struct gossip_reader *r)
{
        size_t used = 0;
        int rc = fields_read(ret, fields, n_fields, r->p + r->at, r->n - r->at, &used);

        if (rc == 0)
                r->at += used;
        return rc;
}

int gossip_push_pull_get(struct gossip_push_pull *ret, struct gossip_reader *r)
{
        struct head {
                int64_t nodes, user_len;
                bool join;
        } h = { 0 };
        static const struct field fields[] = {
                { "Nodes", FIELD_INT, offsetof(struct head, nodes) },
                { "UserStateLen", FIELD_INT, offsetof(struct head, user_len) },
                { "Join", FIELD_BOOL, offsetof(struct head, join) },
        };
        struct gossip_reader at = *r;
        int rc = read_struct(&h, fields, ARRAY_LEN(fields), &at);

        if (rc < 0)
                return rc;
        if (h.nodes < 0 || h.nodes > GOSSIP_NODES_MAX || h.user_len < 0 || h.user_len > GOSSIP_STATE_MAX)
                return -EBADMSG;

        *r = at;
        *ret = (struct gossip_push_pull){ (size_t)h.nodes, (size_t)h.user_len, h.join };
        return 0;
}

int gossip_entry_get(struct gossip_entry *ret, struct gossip_reader *r)
{
        struct raw {
                struct gossip_entry e;
                int64_t state;
        } raw = { 0 };
        static const struct field fields[] = {
                { "Name", FIELD_BYTES, offsetof(struct raw, e.name) },
                { "Addr", FIELD_BYTES, offsetof(struct raw, e.addr) },
                { "Port", FIELD_U16, offsetof(struct raw, e.port) },
                { "Meta", FIELD_BYTES, offsetof(struct raw, e.meta) },
                { "Incarnation", FIELD_U32, offsetof(struct raw, e.incarnation) },
                { "State", FIELD_INT, offsetof(struct raw, state) },
                { "Vsn", FIELD_BYTES, offsetof(struct raw, e.vsn) },
        };
        int rc = read_struct(&raw, fields, ARRAY_LEN(fields), r);

        if (rc < 0)
                return rc;
        *ret = raw.e;
        ret->state = raw.state < 0 || raw.state > GOSSIP_STATE_LEFT ? -1 : (int)raw.state;
        if (ret->vsn.n != GOSSIP_VSN_LEN)
                ret->vsn = (struct gossip_bytes){ NULL, 0 };
        return 0;
}

int gossip_user_get(size_t *ret_len, struct gossip_reader *r)
{
        int64_t len = 0;
        static const struct field fields[] = { { "UserMsgLen", FIELD_INT, 0 } };
        struct gossip_reader at = *r;
        int rc = read_struct(&len, fields, ARRAY_LEN(fields), &at);

        if (rc < 0)
                return rc;
        if (len < 0 || len > GOSSIP_STATE_MAX)
                return -EBADMSG;

        *r = at;
        *ret_len = (size_t)len;
        return 0;
}

int gossip_compress_get(struct gossip_bytes *ret, const uint8_t *bytes, size_t n, size_t *ret_used)
{
        struct head {
                struct gossip_bytes buf;
                uint8_t algo;
        } h = { 0 };
        static const struct field fields[] = {
                { "Algo", FIELD_U8, offsetof(struct head, algo) },
                { "Buf", FIELD_BYTES, offsetof(struct head, buf) },
        };
        size_t used = 0;
        int rc = fields_read(&h, fields, ARRAY_LEN(fields), bytes, n, &used);

        if (rc < 0)
                return rc;
        if (h.algo != 0 || h.buf.n == 0)
                return -EBADMSG;
        *ret = h.buf;
        *ret_used = used;
        return 0;
}

int gossip_compress_put(struct buf *out, struct gossip_bytes lzw)
{
        buf_addc(out, (char)GOSSIP_COMPRESS);
        fields_put_map(out, 2);
        put_uint(out, "Algo", 0);
        put_bytes(out, "Buf", lzw);
        return buf_ok(out) ? 0 : -ENOMEM;
}
