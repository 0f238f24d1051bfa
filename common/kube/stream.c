/* SPDX-License-Identifier: Apache-2.0 */
/* Implements stream.h with two nested state machines. The outer machine follows the document structure: the
 * members of the top-level object and the elements of "items". The inner machine (struct stream_value) runs
 * from the first to the last byte of one JSON value. It tracks only strings, escapes and depth, and copies
 * whole spans into a buffer if the value is to be captured (kept because it is a list item, a watch event or
 * the list's metadata). Pure: no I/O, clock or logging. */
#include "common/kube/stream.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/buf.h"
#include "common/base/json.h"

/* An object buffer that has grown beyond this size is freed after the object is delivered. */
constexpr unsigned BUFFER_KEEP_MAX = 64 * 1024;

enum stream_state {
        /* Expects the "{" of the list document or of the next watch event. A watch may also end here. */
        BEFORE_OBJECT,
        KEY_OR_END, /* After "{": expects a member name or "}". */
        KEY, /* After a "," between members: expects a member name. */
        IN_KEY,
        COLON,
        VALUE, /* Expects the first byte of a member's value. */
        IN_VALUE,
        AFTER_VALUE, /* Expects "," or the document's "}". */
        ITEM_OR_END, /* After the "[" of "items": expects an object or "]". */
        ITEM, /* After a "," in "items": expects an object. */
        AFTER_ITEM, /* Expects "," or the "]" of "items". */
        END, /* Only whitespace may follow. */
};

enum stream_capture { CAPTURE_NONE, CAPTURE_OBJECT, CAPTURE_METADATA };

struct stream_value { /* State of the JSON value being scanned. */
        enum stream_capture capture;
        bool in_string, escaped;
        /* Number of open brackets. Cannot overflow, because each bracket takes one input byte. */
        uint64_t depth;
        bool is_too_deep; /* The depth has exceeded JSON_DEPTH_MAX. */
};

struct stream {
        enum stream_mode mode;
        enum stream_state state;
        struct stream_value value;
        bool in_items; /* The value being scanned is an element of "items". */
        bool truncated; /* The current object exceeds max_object. */
        bool key_escaped;
        char key[16]; /* The first bytes of the member name being read. */
        size_t key_len;
        int error; /* The first error, which all later calls return; 0 if none. */
        size_t max_object;
        int (*on_object)(void *ctx, const char *bytes, size_t len, bool truncated);
        void *ctx;
        struct buf object, metadata;
        bool has_metadata;
        const struct json_mask *mask; /* Of a list item or a watch event; may be nullptr. */
        struct json_mask event_mask, event_members[3];
        struct json_pruner *pruner; /* Not nullptr while the current object is being reduced. */
};

struct stream *stream_new(enum stream_mode mode, size_t max_object,
        int (*on_object)(void *ctx, const char *bytes, size_t len, bool truncated), void *ctx)
{
        struct stream *s = xcalloc(1, sizeof(*s));

        s->mode = mode;
        s->max_object = max_object;
        s->on_object = on_object;
        s->ctx = ctx;
        return s;
}

struct stream *stream_free(struct stream *s)
{
        if (!s)
                return nullptr;
        buf_fini(&s->object);
        buf_fini(&s->metadata);
        free(s->pruner);
        free(s);
        return nullptr;
}

void stream_set_mask(struct stream *s, const struct json_mask *mask)
{
        const bool is_inside_event = mask && s->mode == STREAM_WATCH;

        s->mask = mask;
        if (!is_inside_event)
                return;
        s->event_members[0] = (struct json_mask){ .key = "type" };
        s->event_members[1] = (struct json_mask){ .key = "object", .members = mask->members };
        s->event_mask.members = s->event_members;
        s->mask = &s->event_mask;
}

bool stream_is_pruned(const struct stream *s)
{
        return s->pruner != nullptr;
}

static void prune(struct stream *s, const char *bytes, size_t len)
{
        json_prune(s->pruner, bytes, len);
        s->truncated = !buf_ok(&s->object);
}

static bool must_start_pruning(const struct stream *s, size_t n_added)
{
        const bool can_prune = s->mask && s->value.capture == CAPTURE_OBJECT && !s->pruner && !s->truncated;

        return can_prune && (s->object.len + n_added > STREAM_WHOLE_MAX || s->value.is_too_deep);
}

static void start_pruning(struct stream *s)
{
        CLEANUP(buf_fini) struct buf head = s->object;

        s->object = (struct buf){ .max = STREAM_PRUNED_MAX };
        s->pruner = xcalloc(1, sizeof(*s->pruner));
        s->pruner->root = s->mask;
        s->pruner->out = &s->object;
        prune(s, head.p, head.len);
}

static bool is_whitespace(char c)
{
        return c == ' ' || c == '\n' || c == '\r' || c == '\t';
}

static void value_begin(struct stream *s, enum stream_capture capture, bool in_items)
{
        s->value = (struct stream_value){ .capture = capture };
        s->in_items = in_items;
        s->truncated = false;
        s->state = IN_VALUE;
        if (capture == CAPTURE_OBJECT)
                buf_reset(&s->object);
        if (capture == CAPTURE_METADATA) {
                buf_reset(&s->metadata);
                s->has_metadata = false;
        }
}

/* Appends a span of the current value to its buffer, up to the size limit. */
static int value_append(struct stream *s, const char *bytes, size_t len)
{
        struct buf *b = s->value.capture == CAPTURE_METADATA ? &s->metadata : &s->object;
        size_t max = s->value.capture == CAPTURE_METADATA ? STREAM_METADATA_MAX : s->max_object, room;

        if (s->value.capture == CAPTURE_NONE)
                return 0;
        if (must_start_pruning(s, len))
                start_pruning(s);
        if (s->pruner) {
                prune(s, bytes, len);
                return 0;
        }
        assert(b->len <= max);
        room = max - b->len;
        if (len > room) {
                if (s->value.capture == CAPTURE_METADATA)
                        return ERR_TOO_BIG;
                s->truncated = true;
                len = room;
        }
        buf_add(b, bytes, len);
        return 0;
}

enum stream_value_end {
        VALUE_CONTINUES,
        VALUE_ENDS_AFTER, /* The byte is the last of the value. */
        VALUE_ENDS_BEFORE, /* The byte follows a bare number or literal, and is not part of the value. */
};

static enum stream_value_end string_step(struct stream_value *v, char c)
{
        if (v->escaped)
                v->escaped = false;
        else if (c == '\\')
                v->escaped = true;
        else if (c == '"')
                v->in_string = false;
        return v->depth == 0 && !v->in_string ? VALUE_ENDS_AFTER : VALUE_CONTINUES;
}

static enum stream_value_end value_step(struct stream_value *v, char c)
{
        if (v->in_string)
                return string_step(v, c);
        switch (c) {
        case '"': v->in_string = true; return VALUE_CONTINUES;
        case '{':
        case '[': v->is_too_deep |= ++v->depth > JSON_DEPTH_MAX; return VALUE_CONTINUES;
        case '}':
        case ']':
                if (v->depth == 0)
                        return VALUE_ENDS_BEFORE;
                return --v->depth == 0 ? VALUE_ENDS_AFTER : VALUE_CONTINUES;
        default: return v->depth == 0 && (is_whitespace(c) || c == ',') ? VALUE_ENDS_BEFORE : VALUE_CONTINUES;
        }
}

/* Advances the value scanner over @bytes. Returns how many of the bytes belong to the value, and sets
 * *ret_done if the value has ended. */
static size_t value_scan(struct stream_value *v, const char *bytes, size_t len, bool *ret_done)
{
        for (size_t i = 0; i < len; i++) {
                enum stream_value_end end;

                if (v->depth > 0 && !v->escaped)
                        i = json_next_delimiter(bytes, i, len);
                if (i == len)
                        break;
                end = value_step(v, bytes[i]);
                if (end != VALUE_CONTINUES) {
                        *ret_done = true;
                        return end == VALUE_ENDS_AFTER ? i + 1 : i;
                }
        }
        *ret_done = false;
        return len;
}

/* Returns the position just after the bracket that closes the bracket at @p, or nullptr if that bracket is
 * not closed before @end. */
static char *skip_brackets(char *p, const char *end)
{
        struct stream_value v = { .capture = CAPTURE_NONE };
        bool done;
        size_t n = value_scan(&v, p, (size_t)(end - p), &done);

        return done ? p + n : nullptr;
}

/* True if the managedFields list between @p and @end shows that a field manager other than this controller
 * wrote the Service's ingress IPs. */
static bool has_foreign_ingress(const char *p, const char *end)
{
        static const char ingress[] = "\"f:ingress\"",
                          entry[] = "{\"manager\":", own_manager[] = "\"controller\"";
        const char *field = memmem(p, (size_t)(end - p), ingress, strlen(ingress)), *manager = nullptr;

        while (field && (p = memmem(p, (size_t)(field - p), entry, strlen(entry))))
                manager = p += strlen(entry);
        return manager && strncmp(manager, own_manager, strlen(own_manager)) != 0;
}

/* Replaces the managedFields list with an empty list and returns the new length. The list is the largest part
 * of many objects and is rarely needed, so this saves parsing it. A plain substring search is safe: inside a
 * JSON string the quotes would be escaped, so any match is a real member with a list as its value. */
static size_t strip_managed_fields(struct buf *b)
{
        static const char name[] = "\"managedFields\":[";
        char *end = b->p + b->len, *at = memmem(b->p, b->len, name, sizeof(name) - 1);
        char *list = at ? at + sizeof(name) - 2 : nullptr, *after = list ? skip_brackets(list, end) : nullptr;

        if (!after || has_foreign_ingress(list, after))
                return b->len;
        list[1] = ']';
        memmove(list + 2, after, (size_t)(end - after) + 1); /* Includes the terminating NUL. */
        return b->len - (size_t)(after - (list + 2));
}

static int value_done(struct stream *s)
{
        size_t len;
        int r = 0;

        if (s->mode == STREAM_WATCH)
                s->state = BEFORE_OBJECT;
        else
                s->state = s->in_items ? AFTER_ITEM : AFTER_VALUE;
        if (s->value.capture == CAPTURE_METADATA)
                s->has_metadata = true;
        if (s->value.capture != CAPTURE_OBJECT)
                return 0;
        len = s->truncated ? s->object.len : strip_managed_fields(&s->object);
        r = s->on_object(s->ctx, buf_str(&s->object), len, s->truncated);
        free(TAKE(s->pruner));
        s->object.max = 0;
        if (s->object.cap > BUFFER_KEEP_MAX)
                buf_fini(&s->object);
        return r;
}

static int value_consume(struct stream *s, const char *bytes, size_t len, size_t *ret_used)
{
        bool done;
        size_t n = value_scan(&s->value, bytes, len, &done);
        int r = value_append(s, bytes, n);

        *ret_used = n;
        if (r < 0 || !done)
                return r;
        return value_done(s);
}

static int begin_member(struct stream *s, char c)
{
        bool is_items = !s->key_escaped && s->key_len == 5 && memcmp(s->key, "items", 5) == 0;
        bool is_metadata = !s->key_escaped && s->key_len == 8 && memcmp(s->key, "metadata", 8) == 0;

        if (c == '}' || c == ']' || c == ',' || c == ':')
                return ERR_MALFORMED;
        if (is_items && c == '[')
                s->state = ITEM_OR_END;
        else
                value_begin(s, is_metadata && c == '{' ? CAPTURE_METADATA : CAPTURE_NONE, false);
        return 0;
}

static int in_key(struct stream *s, char c)
{
        if (c == '"' && !s->value.escaped) {
                s->state = COLON;
                return 0;
        }
        s->value.escaped = c == '\\' && !s->value.escaped;
        s->key_escaped |= c == '\\';
        if (s->key_len < sizeof(s->key))
                s->key[s->key_len] = c;
        s->key_len++;
        return 0;
}

static int begin_key(struct stream *s)
{
        s->state = IN_KEY;
        s->key_len = 0;
        s->key_escaped = false;
        s->value.escaped = false;
        return 0;
}

/* Processes the byte after a member or an item: a comma leads to the state @more, and @bracket to @done. */
static int after_element(
        struct stream *s, char c, char bracket, enum stream_state more, enum stream_state done)
{
        if (c == ',')
                s->state = more;
        else if (c == bracket)
                s->state = done;
        else
                return ERR_MALFORMED;
        return 0;
}

/* Processes one byte of the document outside of values. Sets the state to IN_VALUE if @c is the first byte of
 * a value. */
static int outer_step(struct stream *s, char c)
{
        if (s->state == IN_KEY)
                return in_key(s, c);
        if (is_whitespace(c))
                return 0;
        switch (s->state) {
        case BEFORE_OBJECT:
                if (c != '{')
                        return ERR_MALFORMED;
                if (s->mode == STREAM_WATCH)
                        value_begin(s, CAPTURE_OBJECT, false);
                else
                        s->state = KEY_OR_END;
                return 0;
        case KEY_OR_END:
        case KEY:
                if (c == '"')
                        return begin_key(s);
                if (c != '}' || s->state == KEY)
                        return ERR_MALFORMED;
                s->state = END;
                return 0;
        case COLON: s->state = VALUE; return c == ':' ? 0 : ERR_MALFORMED;
        case VALUE: return begin_member(s, c);
        case AFTER_VALUE: return after_element(s, c, '}', KEY, END);
        case ITEM_OR_END:
        case ITEM:
                if (c == ']' && s->state == ITEM_OR_END) {
                        s->state = AFTER_VALUE;
                        return 0;
                }
                value_begin(s, CAPTURE_OBJECT, true);
                return c == '{' ? 0 : ERR_MALFORMED;
        case AFTER_ITEM: return after_element(s, c, ']', ITEM, AFTER_VALUE);
        case END:
        case IN_KEY:
        case IN_VALUE: break;
        }
        return ERR_MALFORMED;
}

int stream_write(struct stream *s, const char *bytes, size_t len)
{
        for (size_t i = 0; i < len && s->error == 0;) {
                size_t used = 1;

                if (s->state != IN_VALUE)
                        s->error = outer_step(s, bytes[i]);
                /* The first byte of a value is processed twice: outer_step() has decided whether to capture
                 * the value, and the byte also belongs to the value. */
                if (s->error == 0 && s->state == IN_VALUE)
                        s->error = value_consume(s, bytes + i, len - i, &used);
                i += used;
        }
        return s->error;
}

int stream_end(const struct stream *s)
{
        enum stream_state final = s->mode == STREAM_LIST ? END : BEFORE_OBJECT;

        if (s->error != 0)
                return s->error;
        return s->state == final ? 0 : ERR_MALFORMED;
}

const char *stream_metadata(const struct stream *s, size_t *ret_len)
{
        if (!s->has_metadata)
                return nullptr;
        *ret_len = s->metadata.len;
        return s->metadata.p;
}
