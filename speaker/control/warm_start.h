/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* boot - a start without the API server. What the node announces is kept in a small file (saved.h); a speaker that
 * starts and has no complete picture of the cluster after BOOT_WAIT_MS goes on from there, with those addresses for
 * which nobody else on the LAN answers, until the picture is complete.
 *
 * The file is written when something changed, at most every BOOT_SAVE_MS, one of 10,000 addresses every five seconds or so, in
 * libuv's thread pool: to a second file that then takes its place. One that cannot be written is removed, since an old one
 * would be a lie; that is logged once, and tried again. On the control loop; the calls are in the order of a life. */
#include <uv.h>

#include "common/runtime/metrics.h"
#include "speaker/control/state_file.h"
#include "speaker/dataplane/thread.h"
#include "speaker/view/view.h"

#define BOOT_WAIT_MS 2000
#define BOOT_SAVE_MS 2000

struct boot;

struct boot_conf { /* copied, strings too */
        uv_loop_t *loop;
        const char *path; /* "": nothing is kept, and nothing read */
        uint32_t wait_ms, save_ms; /* 0: as above */
        const char *node; /* own name: the file of another node is not used */
        struct metrics *reg;
        struct family *announced; /* metallb_speaker_announced, borrowed */
        void (*post)(void *ctx, struct desired *d); /* to the wire thread; takes a sealed set */
        void (*write)(void *ctx, struct saved_writer *w); /* saved_add() for all that is ours */
        void *ctx;
};

/* Reads the file, if there is one: what is wrong with it is logged, and it is not used. 0 or -ENOMEM. */
int boot_new(struct boot **ret, const struct boot_conf *conf) MUST_CHECK;
/* The kept set is in force: another one is posted only when everything is decided. */
bool boot_is_on(const struct boot *b);
void boot_on_asked(struct boot *b, const struct wire_asked *v, size_t n); /* WIRE_ASKED */
void boot_on_links(struct boot *b, const struct wire_link *links, size_t n); /* WIRE_LINKS */
/* The picture is complete, and about to be decided upon: if the kept set is not in force yet, it never will be. */
void boot_synced(struct boot *b);
/* Everything is decided, and the caller posts its own set now. From here on the file is written. */
void boot_settled(struct boot *b, struct view *view);
void boot_changed(struct boot *b); /* what is ours, or for whom, differs now */
void boot_close(struct boot *b, void (*closed)(void *ctx), void *ctx);
