/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* The former path of this header, for the tests that still include it. */
#include "speaker/layer2/control/warm_start.h"
