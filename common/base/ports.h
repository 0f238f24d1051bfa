/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* ports - the default ports that several programs need to know. */

constexpr int MEMBERLIST_PORT = 7946;
