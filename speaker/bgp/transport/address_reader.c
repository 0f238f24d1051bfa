/* SPDX-License-Identifier: Apache-2.0 */
/* Implements address_reader.h. */
#include "speaker/bgp/transport/address_reader.h"

#include "speaker/bgp/net/address_dump.h"

static void run(uv_work_t *work)
{
        struct bgp_address_reader *r = container_of(work, struct bgp_address_reader, work);

        r->error = host_addresses_read(&r->result);
}

static void on_done(uv_work_t *work, int)
{
        struct bgp_address_reader *r = container_of(work, struct bgp_address_reader, work);

        if (r->error == 0) {
                host_addresses_fini(&r->addresses);
                r->addresses = r->result;
        }
        r->is_running = false;
        if (closer_finish_job(r->owner))
                r->on_read(r, r->error);
}

void bgp_address_reader_start(struct bgp_address_reader *r)
{
        if (r->is_running)
                return;
        r->is_running = true;
        r->started_at = uv_now(r->loop);
        (void)closer_ref(r->owner);
        (void)uv_queue_work(r->loop, &r->work, run, on_done); /* Fails only without a callback. */
}

void bgp_address_reader_fini(struct bgp_address_reader *r)
{
        assert(!r->is_running);
        host_addresses_fini(&r->addresses);
}
