/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of informer shutdown: closing at any time, and closing from a callback. */
#include "common/api/misc.h"
#include "common/base/rng.h"
#include "common/kube/informer.h"
#include "test/lib/kube/fake_http.h"
#include "test/lib/kube/informer_model.h"
#include "test/lib/unit.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* ---- tests ---- */

TEST(close_at_any_time)
{
        for (unsigned iterations = 0; iterations < 120; iterations++) {
                struct model m = { .rng = { iterations },
                        .script = { NO_FAULT, iterations % 3 ? NO_FAULT : RESET_NOW, NO_FAULT, NO_FAULT,
                                NO_FAULT, (enum fault)(iterations % N_FAULTS) },
                        .script_len = 6 };

                open_client(&m);
                create_all_objects(&m);
                start(&m);
                for (unsigned i = 0; i < iterations; i++) {
                        (void)uv_run(&m.loop, UV_RUN_NOWAIT);
                        (void)usleep(50);
                }
                if (iterations % 5 == 0) /* Close the client before the informer. */
                        kube_close(m.k, on_closed, &m.n_kube_closed);
                finish(&m);
        }
}

TEST(close_from_a_callback, .rows = 4)
{
        struct model m = { .rng = { 1 }, .close_when = CLOSE_IN_CHANGE + _i };

        open_client(&m);
        create_all_objects(&m);
        if (m.close_when == CLOSE_IN_BAD)
                m.broken_name = "n2";
        if (m.close_when == CLOSE_IN_STATE) {
                m.script[0] = STATUS_500;
                m.script_len = 1;
        }
        start(&m);
        for (unsigned i = 0; i < 4000 && m.n_closed == 0; i++) {
                (void)uv_run(&m.loop, UV_RUN_NOWAIT);
                (void)usleep(500);
        }
        ck_assert_uint_eq(m.n_closed, 1);
        finish(&m);
}

UNIT_MAIN(.virtual_clock = true, .timeout_s = 60);
