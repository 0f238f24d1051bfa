/* SPDX-License-Identifier: Apache-2.0 */
/* Implements result.h. Pure: no I/O, clock or logging. */
#include "common/diagnose/result.h"

void diagnose_add_finding(struct diagnose_context *ctx, enum diagnose_level level, const char *text)
{
        struct diagnose_result *result = ctx->result;
        size_t at = result->n_findings;
        const char *fix = TAKE(ctx->fix);

        if (at == DIAGNOSE_FINDINGS_MAX || !text || ctx->is_final)
                return;
        if (fix)
                text = bounded_printf(ctx->model->arena, "%s. %s", text, fix);
        for (; at > 0 && result->findings[at - 1].level < level; at--)
                result->findings[at] = result->findings[at - 1];
        result->findings[at] =
                (struct diagnose_finding){ level, ctx->reason, text, ctx->claim, ctx->is_announced };
        result->n_findings++;
        result->level = MAX(result->level, level);
}

void diagnose_add_not_announced(
        struct diagnose_context *ctx, const struct diagnose_address_result *a, const char *cause)
{
        struct arena *arena = ctx->model->arena;
        const char *by = ctx->protocol ? bounded_printf(arena, " by %s", ctx->protocol) : "";
        const enum diagnose_level level = ctx->is_announced ? DIAGNOSE_WARNING : DIAGNOSE_ERROR;

        diagnose_add_finding(ctx, ctx->is_served ? DIAGNOSE_NOTE : level,
                bounded_printf(arena, "%s is not announced%s: %s", a->text, by, cause));
}

static bool applies_to_claim(const struct diagnose_finding *f, const struct model_claim *c)
{
        return !c || !f->claim || f->claim == c;
}

const char *diagnose_claim_summary(struct model *m, const struct diagnose_result *result,
        const struct model_claim *c, enum diagnose_level *ret)
{
        const char *text = "";
        size_t n = 0;

        *ret = DIAGNOSE_OK;
        /* Findings are sorted most severe first, so iterating backwards ends on the most severe one for
         * @c. */
        for (size_t i = result->n_findings; i-- > 0;)
                if (applies_to_claim(&result->findings[i], c)) {
                        *ret = result->findings[i].level;
                        text = result->findings[i].text;
                }
        if (*ret >= DIAGNOSE_WARNING)
                return text;
        /* The first pass adds the successes and the second pass adds the notes. */
        for (int pass = 0; pass < 2; pass++)
                for (size_t i = 0; i < result->n_findings; i++)
                        if ((result->findings[i].level == DIAGNOSE_OK) == (pass == 0) &&
                                applies_to_claim(&result->findings[i], c))
                                text = n++ == 0
                                        ? result->findings[i].text
                                        : bounded_printf(m->arena, "%s; %s", text, result->findings[i].text);
        return text;
}

const char *diagnose_summary(struct model *m, const struct diagnose_result *result)
{
        enum diagnose_level unused;

        return diagnose_claim_summary(m, result, nullptr, &unused);
}
