/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* gossip_key - the 32-byte key of the recorded packets. It is no string, because the array has no room for a NUL. */

#define GOSSIP_KEY_HALF  '0', '1', '2', '3', '4', '5', '6', '7', '8', '9', 'a', 'b', 'c', 'd', 'e', 'f'
#define GOSSIP_KEY_BYTES GOSSIP_KEY_HALF, GOSSIP_KEY_HALF
