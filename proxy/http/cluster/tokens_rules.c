/* This file decides who may add or revoke which token, and which proxies have confirmed it. */
#include "proxy/http/cluster/instances.h"
#include "proxy/http/cluster/tokens.h"
#include "proxy/http/cluster/troubles.h"

#define RIGHTS_MAX 2048u

static bool refuse_for_superior(const struct quo_access_identity *who,
                                const struct quo_access_identity *superior,
                                struct quo_problem *problem)
{
    char rights[256];

    quo_problem_set(problem, QUO_PROBLEM_FORBIDDEN,
                    "%s may add or revoke a token of %s only if it has all their rights itself. "
                    "Its rights: %s.",
                    who->name, superior->name,
                    quo_identity_describe_rights(who, rights, sizeof rights));
    problem->advice =
        "Ask for fewer rights, choose another name, or use an identity with more rights.";
    problem->challenge = "Bearer realm=\"quorate\", error=\"insufficient_scope\", scope=\"grant\"";
    return false;
}

static bool is_same_identity(const struct quo_access_identity *a,
                             const struct quo_access_identity *b)
{
    return a != NULL && strcmp(a->name, b->name) == 0 && a->rate == b->rate &&
           a->rate_bytes == b->rate_bytes && quo_identity_covers(a, b) && quo_identity_covers(b, a);
}

bool quo_tokens_add(struct quo_tokens_change *change, const struct quo_access *added,
                    struct quo_problem *problem)
{
    uint32_t count = change->issued->valid_count;

    for (uint32_t i = 0; i < added->token_count; i++) {
        const struct quo_access_token *token = &added->tokens[i];
        const struct quo_issued_token *known = quo_issued_find(change->issued, token->sha256);
        const struct quo_access_identity *superior =
            quo_issued_find_superior(change->file, change->issued, change->who, token);

        if (superior != NULL)
            return refuse_for_superior(change->who, superior, problem);
        if (known != NULL && is_same_identity(quo_issued_identity(known), token->of))
            continue;
        if (known != NULL)
            return QUO_FAIL(problem, QUO_PROBLEM_TOKEN_REFUSED, "A token given for %s %s.",
                            token->of->name,
                            known->is_revoked ? "has been revoked"
                                              : "exists with another name or other rights");
        quo_issued_format_line(token, &change->lines);
        if (++count > QUO_IDENTITIES_MAX ||
            change->issued->valid_bytes + change->lines.size > QUO_ISSUED_VALID_MAX)
            return QUO_FAIL(problem, QUO_PROBLEM_TOKEN_REFUSED,
                            "The list is full: it holds %u valid tokens, in at most %u bytes.",
                            QUO_IDENTITIES_MAX, QUO_ISSUED_VALID_MAX);
        if (change->issued->text.len + change->lines.size > QUO_ISSUED_MAX) {
            quo_problem_set(problem, QUO_PROBLEM_TOKEN_REFUSED,
                            "The list is full: it has to remember %u revoked tokens.",
                            change->issued->count - change->issued->valid_count);
            problem->advice = "Put further tokens into the access file.";
            return false;
        }
    }
    return true;
}

static struct quo_slice hash_of_token(const struct quo_issued_token *token)
{
    return quo_slice(token->line.data, QUO_ISSUED_HASH_DIGITS);
}

bool quo_tokens_revoke(struct quo_tokens_change *change, struct quo_slice hash,
                       struct quo_problem *problem)
{
    const struct quo_issued_token *token = change->issued->tokens,
                                  *end = token + change->issued->count;

    while (token < end && !quo_slice_equal(hash_of_token(token), hash))
        token++;
    /* The client may have sent the token itself, so the message does not repeat it. */
    if (token == end)
        return QUO_FAIL(problem, QUO_PROBLEM_NOT_FOUND,
                        "The cluster has no token with this SHA-256.");
    if (token->is_revoked)
        return true;
    const struct quo_access_identity *holders[] = {
        quo_issued_identity(token), quo_access_find_in_file(change->file, token->sha256)};
    if (holders[0] == NULL)
        return QUO_FAIL(problem, QUO_PROBLEM_RELEASE_TOO_OLD,
                        "The token has a right that this proxy does not know.");
    for (size_t i = 0; i < QUO_COUNT(holders); i++) {
        if (holders[i] != NULL && !quo_identity_covers(change->who, holders[i]))
            return refuse_for_superior(change->who, holders[i], problem);
    }
    if (quo_access_is_machine_token(change->file, token->sha256)) {
        quo_problem_set(problem, QUO_PROBLEM_TOKEN_REFUSED,
                        "The machines use this token, and would be locked out.");
        problem->title = "The token cannot be revoked";
        problem->advice = "Replace it with quorate rotate, whose last round also revokes it.";
        return false;
    }
    quo_text_append(&change->lines, token->line.data,
                    (size_t)(token->rights.data - token->line.data));
    quo_text_add(&change->lines, "\n");
    return true;
}

static void write_token_json(struct quo_json_writer *w, const struct quo_issued_token *token)
{
    const struct quo_access_identity *who = quo_issued_identity(token);
    char rights[RIGHTS_MAX];

    quo_json_open_object(w, NULL);
    quo_json_utf8_string(w, "name", token->name);
    quo_json_utf8_string(w, "sha256", hash_of_token(token));
    quo_json_bool(w, "revoked", token->is_revoked);
    if (who != NULL)
        quo_json_string(w, "rights", quo_identity_describe_rights(who, rights, sizeof rights));
    if (!token->is_revoked)
        quo_json_utf8_string(w, "settings", token->rights);
    if (who != NULL && who->rate != 0)
        quo_json_number(w, "rate", who->rate);
    if (who != NULL && who->rate_bytes != 0)
        quo_json_number(w, "rate_bytes", who->rate_bytes);
    quo_json_close(w);
}

static const char *explain_unconfirmed(const uint64_t values[QUO_FACTS], uint64_t digest)
{
    const char *trouble = quo_proxy_describe_token_trouble(values);

    if (trouble != NULL)
        return trouble;
    if (values[QUO_FACT_ACCESS] == QUO_NO_ACCESS_FILE)
        return "lets anybody do everything. Give it the setting access, and restart it.";
    return values[QUO_FACT_TOKENS] != digest ? "has not taken the newest list yet." : NULL;
}

void quo_tokens_render(const struct quo_issued *issued, struct quo_slice instances,
                       const struct quo_map *map, const struct quo_traffic_sum *reports,
                       bool has_all_reports, struct quo_text *text)
{
    struct quo_json_writer w;
    const char *name;

    quo_json_begin(&w, text);
    quo_json_open_list(&w, "tokens");
    for (uint32_t i = 0; i < issued->count; i++)
        write_token_json(&w, &issued->tokens[i]);
    quo_json_close(&w);
    quo_json_open_list(&w, "unconfirmed");
    if (!has_all_reports)
        quo_json_string(&w, NULL, "A node that keeps the proxies' reports has not answered.");
    for (uint32_t i = 0; i < reports->proxy_count; i++) {
        const struct quo_proxy_facts *proxy = &reports->facts[i];
        const char *why = explain_unconfirmed(proxy->values, issued->digest);

        if (why != NULL)
            quo_json_printf(&w, NULL, "Proxy %s %s",
                            proxy->name[0] != '\0' ? proxy->name : proxy->address, why);
    }
    for (uint32_t i = 0; i < map->proxy_count; i++) {
        if (!quo_has_proxy_reported(reports, map->proxies[i].name))
            quo_json_printf(
                &w, NULL,
                "Proxy %s is silent. Start it; if it is gone for good: quorate remove --proxy %s.",
                map->proxies[i].name, map->proxies[i].name);
    }
    for (size_t at = 0; (name = quo_instances_find_replaced(instances, map, reports, &at)) != NULL;)
        quo_json_printf(&w, NULL,
                        "An earlier proxy named %s is silent, and may still run. Once it has "
                        "stopped for good, give quorate token revoke the option --destroyed %s.",
                        name, name);
    quo_json_close(&w);
    quo_json_finish_document(&w, "\n");
}
