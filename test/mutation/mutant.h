/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* mutant - forces one condition of the instrumented code, and records the values that all conditions take.
 * Mutant 2 * n + v inverts condition n whenever its value is v. */

constexpr int MUTANTS_MAX = 65536;

extern unsigned mutant_active; /* MUTANTS_MAX if there is none. */
extern bool mutant_reached[MUTANTS_MAX];

static inline bool mutant_filter(unsigned condition, bool value)
{
        const unsigned mutant = 2 * condition + value;

        mutant_reached[mutant] = true;
        return value != (mutant == mutant_active);
}
