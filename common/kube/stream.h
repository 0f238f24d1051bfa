/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* stream - splits a Kubernetes list or watch response into individual JSON objects as the bytes arrive.
 *
 * List mode: the elements of the top-level array "items" are delivered one at a time, and the "metadata"
 * object (resourceVersion, continue, remainingItemCount) is saved. The members may come in any order, but
 * metadata that follows the items is only available after them.
 *
 * Watch mode: each top-level object is delivered. Watch events are separated by newlines, but the parser does
 * not rely on that.
 *
 * Only one object is buffered at a time. Inside an object, only strings and brackets are tracked; validation
 * is left to json_parse(). The input is untrusted, and every error is sticky: all later calls return the same
 * error. Pure: no I/O, clock or logging. */
#include "common/base/base.h"
#include "common/base/err.h"
#include "common/base/json_prune.h"

struct stream;

enum stream_mode { STREAM_LIST, STREAM_WATCH };

/* Maximum size of a list's metadata. The continue token in it takes about 200 bytes. */
constexpr unsigned STREAM_METADATA_MAX = 64 * 1024;
constexpr size_t STREAM_WHOLE_MAX = 128 << 10; /* See stream_set_mask(). */
constexpr size_t STREAM_PRUNED_MAX = 8 << 20;

/* Creates a parser that calls @on_object for each object; @bytes is only valid during that call.
 *
 * @max_object limits the size of one object in bytes. For a larger object, the first @max_object bytes are
 * delivered with @truncated set, and parsing continues. Those bytes usually include the object's name (see
 * peek.h).
 *
 * metadata.managedFields makes up half of many objects. It is delivered as an empty list, unless it shows
 * that another load balancer wrote the Service's ingress IPs. */
struct stream *stream_new(enum stream_mode mode, size_t max_object,
        int (*on_object)(void *ctx, const char *bytes, size_t len, bool truncated), void *ctx);
struct stream *stream_free(struct stream *s);
DEFINE_CLEANUP(struct stream, stream_free);

/* Reduces an object to @mask, which may be nullptr, if it exceeds STREAM_WHOLE_MAX or is nested too deeply
 * for json_parse(). The size limit of the reduced object is STREAM_PRUNED_MAX. */
void stream_set_mask(struct stream *s, const struct json_mask *mask);
/* True if the object that is being delivered was reduced. It must not be written back then. */
bool stream_is_pruned(const struct stream *s);

/* Parses the next chunk of the response; chunks may be split at any byte. Returns 0 or a sticky error:
 * ERR_MALFORMED, ERR_TOO_BIG if a list's metadata is too big, or a negative code returned by on_object. */
int stream_write(struct stream *s, const char *bytes, size_t len) MUST_CHECK;
/* Checks whether the input may end here. Returns 0 if no object is partly read and, in list mode, the
 * document is complete. Otherwise returns the sticky error or ERR_MALFORMED. */
int stream_end(const struct stream *s) MUST_CHECK;
/* In list mode, returns the borrowed JSON text of the "metadata" object, or nullptr if it has not been
 * read. */
const char *stream_metadata(const struct stream *s, size_t *ret_len);
