#include "host/token/token.h"

#include "base/guard.h"
#include "host/token/jose_text.h"
#include "host/token/token_keys.h"
#include "proto/acl.h"
#include "proto/sasl.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#define SECONDS_MAX 253402300799.0 /* the end of the year 9999 */

/* One verification in progress. */
struct check {
    const struct stele_token_rules *rules;
    int64_t now_ms;
    struct stele_arena *arena;
    struct stele_token_verdict *verdict;
    cJSON *header, *claims;
    struct stele_signed_text signed_text;
};

/* These three return false. */

static bool refuse(struct check *check, const char *reason)
{
    check->verdict->err = STELE_SASL_AUTHENTICATION_FAILED;
    check->verdict->reason = reason;
    (void)snprintf(check->verdict->detail, sizeof(check->verdict->detail), "%s", reason);
    return false;
}

static bool STELE_PRINTF(3, 4) refuse_with(struct check *check, const char *reason, const char *format, ...)
{
    char values[320];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(values, sizeof(values), format, args);
    va_end(args);
    (void)refuse(check, reason);
    (void)snprintf(check->verdict->detail, sizeof(check->verdict->detail), "%.150s: %s", reason, values);
    return false;
}

static bool lack_memory(struct check *check)
{
    (void)refuse(check, "memory ran out");
    check->verdict->err = STELE_NO_MEMORY;
    return false;
}

/* The form. */

static bool read_object(struct check *check, const char *text, const char *end, cJSON **out_object)
{
    const size_t count = (size_t)(end - text);
    size_t bytes = 0;
    char *json = stele_arena_alloc(check->arena, count + 1);
    if (json == NULL)
        return lack_memory(check);
    if (stele_jose_decode(text, count, (uint8_t *)json, count, &bytes))
        *out_object = stele_jose_parse(check->arena->mem, json, bytes);
    return *out_object != NULL ||
           refuse(check, "the token's header or claims are not an unambiguous JSON object in Base64url");
}

static bool read_parts(struct check *check, const char *token, size_t bytes)
{
    struct stele_signed_text *text = &check->signed_text;
    const char *first = bytes > 0 ? memchr(token, '.', bytes) : NULL;
    const char *second = first != NULL ? memchr(first + 1, '.', bytes - (size_t)(first + 1 - token)) : NULL;
    if (second == NULL || !stele_jose_decode(second + 1, bytes - (size_t)(second + 1 - token), text->signature,
                                             sizeof(text->signature), &text->signature_bytes))
        return refuse(check, "the token is not a signed JWT; opaque and encrypted tokens are not supported");
    if (!read_object(check, token, first, &check->header) || !read_object(check, first + 1, second, &check->claims))
        return false;
    text->text = token;
    text->text_bytes = (size_t)(second - token);
    text->algorithm = stele_jose_string(check->header, "alg");
    text->key_id = stele_jose_string(check->header, "kid");
    if (text->key_id != NULL)
        (void)snprintf(check->verdict->key_id, sizeof(check->verdict->key_id), "%s", text->key_id);
    if (stele_jose_member(check->header, "crit") != NULL && STELE_GUARD(919))
        return refuse(check, "the token's header has crit, and no extension is supported");
    return true;
}

/* Claims. */

static bool check_issuer(struct check *check)
{
    const char *issuer = stele_jose_string(check->claims, "iss");
    return (issuer != NULL && strcmp(issuer, check->rules->issuer) == 0) || !STELE_GUARD(920) ||
           refuse_with(check, "the token's issuer is not sasl.oauthbearer.expected.issuer",
                       "iss is '%.130s', not '%.130s'", issuer != NULL ? issuer : "", check->rules->issuer);
}

/* Whether an entry of the list is `prefix` and the first `length` bytes of `name`. */
static bool is_listed(const char *list, const char *prefix, const char *name, size_t length)
{
    const size_t skipped = strlen(prefix), whole = skipped + length;
    for (const char *at = list; *at != 0 && length > 0;) {
        at += strspn(at, ", \t");
        const size_t entry = strcspn(at, ",");
        if (entry >= whole && memcmp(at, prefix, skipped) == 0 && memcmp(at + skipped, name, length) == 0 &&
            strspn(at + whole, " \t") == entry - whole)
            return true;
        at += entry;
    }
    return false;
}

/* Amazon Cognito's access tokens have no aud. */
static bool check_client_or_scope(struct check *check)
{
    const char *list = check->rules->audiences, *client = stele_jose_string(check->claims, "client_id");
    if (client != NULL && is_listed(list, "client_id=", client, strlen(client)))
        return true;
    for (const char *at = stele_jose_string(check->claims, "scope"); at != NULL && *at != 0; at += strspn(at, " ")) {
        const size_t length = strcspn(at, " ");
        if (is_listed(list, "scope=", at, length))
            return true;
        at += length;
    }
    return !STELE_GUARD(1070) ||
           refuse(check, "the token has no aud, and sasl.oauthbearer.expected.audience has neither client_id=ID nor "
                         "scope=NAME for it");
}

static bool check_audience(struct check *check)
{
    const cJSON *claim = stele_jose_member(check->claims, "aud");
    if (claim == NULL)
        return check_client_or_scope(check);
    const bool is_list = cJSON_IsArray(claim);
    char found[131] = "";
    for (const cJSON *each = is_list ? claim->child : claim; each != NULL; each = is_list ? each->next : NULL) {
        const char *name = cJSON_GetStringValue(each);
        const size_t at = strlen(found);
        if (name == NULL)
            continue;
        if (is_listed(check->rules->audiences, "", name, strlen(name)))
            return true;
        (void)snprintf(found + at, sizeof(found) - at, "%s%s", at > 0 ? "," : "", name);
    }
    return !STELE_GUARD(921) || refuse_with(check, "the token's audience is not in sasl.oauthbearer.expected.audience",
                                            "aud is '%s', not '%.130s'", found, check->rules->audiences);
}

/* RFC 7515 compares typ as a media type, of which "application/" may be left out. */
static const char *short_type(const char *type)
{
    static const char prefix[] = "application/";
    return strncasecmp(type, prefix, strlen(prefix)) == 0 ? type + strlen(prefix) : type;
}

/* RFC 9068 marks an access token in its header, Keycloak in the claim typ, and Amazon Cognito in token_use. */
static bool check_type(struct check *check)
{
    const char *expected = check->rules->type;
    const char *const types[] = {stele_jose_string(check->header, "typ"), stele_jose_string(check->claims, "typ"),
                                 stele_jose_string(check->claims, "token_use")};
    const char *found = "";
    for (size_t i = 0; i < STELE_ARRAY_LEN(types); i++) {
        if (types[i] != NULL && strcasecmp(short_type(types[i]), short_type(expected)) == 0)
            return true;
        found = types[i] != NULL ? types[i] : found;
    }
    return expected[0] == 0 || !STELE_GUARD(1839) ||
           refuse_with(check, "the token's type is not sasl.oauthbearer.expected.type", "it is '%.130s', not '%.130s'",
                       found, expected);
}

/* False: the claim is missing, or is not a number. */
static bool read_time(const struct check *check, const char *name, int64_t *out_ms)
{
    const cJSON *claim = stele_jose_member(check->claims, name);
    if (claim == NULL || !cJSON_IsNumber(claim))
        return false;
    const double seconds = claim->valuedouble;
    *out_ms = (int64_t)(1000 * (seconds < 0 ? 0 : seconds > SECONDS_MAX ? SECONDS_MAX : seconds));
    return true;
}

static bool check_times(struct check *check)
{
    const int64_t skew_ms = check->rules->skew_ms;
    int64_t issued_ms = 0, begins_ms = 0, *ends_ms = &check->verdict->expires_at_ms;
    if (!read_time(check, "exp", ends_ms) || (!read_time(check, "iat", &issued_ms) && STELE_GUARD(922)))
        return refuse(check, "the token needs the claims exp and iat, as numbers");
    if (stele_jose_member(check->claims, "nbf") != NULL && !read_time(check, "nbf", &begins_ms))
        return refuse(check, "the token's claim nbf is not a number");
    if (check->now_ms >= *ends_ms + skew_ms && STELE_GUARD(923))
        return refuse_with(check, "the token has expired", "exp was %lld s ago by the node's clock",
                           (long long)(check->now_ms - *ends_ms) / 1000);
    if (check->now_ms < begins_ms - skew_ms && STELE_GUARD(924))
        return refuse_with(check, "the token is not valid yet", "nbf is in %lld s by the node's clock",
                           (long long)(begins_ms - check->now_ms) / 1000);
    return true;
}

/* A name may contain dots, as a URL does, so at each level the longest name that leads on is taken. */
static const cJSON *find_claim(const cJSON *object, const char *path)
{
    while (object != NULL && cJSON_IsObject(object) && stele_jose_member(object, path) == NULL) {
        const cJSON *inner = NULL;
        size_t longest = 0;
        for (const cJSON *member = object->child; member != NULL; member = member->next) {
            const size_t length = strlen(member->string);
            if (length > longest && strncmp(path, member->string, length) == 0 && path[length] == '.') {
                inner = member;
                longest = length;
            }
        }
        object = inner;
        path += inner != NULL ? longest + 1 : 0;
    }
    return stele_jose_member(object, path);
}

/* super.users ignores blanks around its entries. */
static bool is_usable_name(const char *name)
{
    return stele_user_problem(name) == NULL && name[0] != ' ' && name[strlen(name) - 1] != ' ';
}

/* `type`, the listener's prefix and `length` bytes of `name`. NULL: no memory. */
static const char *qualify(const struct check *check, const char *type, const char *name, size_t length)
{
    const char *prefix = STELE_GUARD(1840) ? check->rules->prefix : "";
    char *text = stele_arena_alloc(check->arena, strlen(type) + strlen(prefix) + length + 1);
    if (text != NULL)
        memcpy(stpcpy(stpcpy(text, type), prefix), name, length);
    return text;
}

static bool take_name(struct check *check)
{
    const char *claim = check->rules->name_claim, *name = cJSON_GetStringValue(find_claim(check->claims, claim));
    if (name == NULL)
        return refuse_with(check, "the token lacks the claim of sasl.oauthbearer.sub.claim.name",
                           "it has no string %.130s", claim);
    if ((!is_usable_name(name) || strlen(check->rules->prefix) + strlen(name) > STELE_USER_BYTES_MAX) &&
        STELE_GUARD(925))
        return refuse(check, "the token's user name must have 1 to 255 bytes of UTF-8 with its prefix, without control "
                             "characters or blanks at its ends, and cannot be *");
    check->verdict->name = qualify(check, "", name, strlen(name));
    return check->verdict->name != NULL || lack_memory(check);
}

/* A group that was left out could escape a Deny, so the token is refused instead. */
static bool add_group(struct check *check, const char *name, size_t length)
{
    struct stele_token_verdict *verdict = check->verdict;
    const size_t prefix = strlen(STELE_GROUP_PREFIX);
    if (length == 0)
        return true;
    if (verdict->group_count == STELE_TOKEN_GROUPS_MAX)
        return !STELE_GUARD(926) || refuse(check, "the token has more than 256 groups; let the provider filter them");
    const char *group = qualify(check, STELE_GROUP_PREFIX, name, length);
    if (group == NULL)
        return lack_memory(check);
    verdict->groups[verdict->group_count++] = group;
    return stele_user_problem(group + prefix) == NULL ||
           refuse(check, "a group's name must have at most 255 bytes of UTF-8 without control characters, and cannot "
                         "be *");
}

static bool split_groups(struct check *check, const char *text)
{
    for (const char *at = text; *at != 0; at += *at != 0) {
        at += strspn(at, " ");
        const size_t entry = strcspn(at, check->rules->group_delimiters);
        size_t length = entry;
        while (length > 0 && at[length - 1] == ' ')
            length--;
        if (!add_group(check, at, length))
            return false;
        at += entry;
    }
    return true;
}

/* The object {"":ARRAY} if the text is exactly a JSON array of strings; otherwise NULL. */
static cJSON *parse_array(struct check *check, const char *text)
{
    const size_t bytes = strlen(text) + sizeof("{\"\":}");
    char *object = stele_arena_array(check->arena, bytes, 1);
    if (object == NULL)
        return NULL;
    (void)snprintf(object, bytes, "{\"\":%s}", text);
    cJSON *root = stele_jose_parse(check->arena->mem, object, bytes - 1);
    bool is_array = root != NULL && cJSON_IsArray(root->child) && root->child->next == NULL;
    for (const cJSON *each = is_array ? root->child->child : NULL; each != NULL; each = each->next)
        is_array = is_array && cJSON_IsString(each);
    if (is_array)
        return root;
    cJSON_Delete(root);
    return NULL;
}

/* Some providers write an array into a string. Only a claim that is split at commas is known to be a list; another may
 * be the name of one group. Release 0.6 accepted such a token, so a name that no group can have is skipped. */
static bool take_string(struct check *check, const char *text)
{
    const bool may_be_array = text[strspn(text, " ")] == '[' && strchr(check->rules->group_delimiters, ',') != NULL;
    cJSON *root = may_be_array && STELE_GUARD(1892) ? parse_array(check, text) : NULL;
    if (root == NULL)
        return split_groups(check, text);
    bool is_ok = true;
    for (const cJSON *each = root->child->child; each != NULL && is_ok; each = each->next) {
        const char *name = each->valuestring;
        if (stele_user_problem(name) == NULL && strlen(check->rules->prefix) + strlen(name) <= STELE_USER_BYTES_MAX)
            is_ok = add_group(check, name, strlen(name));
    }
    cJSON_Delete(root);
    return is_ok;
}

static bool take_groups(struct check *check)
{
    static const char bad_type[] = "the token's groups are neither a string nor an array of strings";
    const char *path = check->rules->groups_claim;
    if (path[0] == 0)
        return true;
    /* Entra ID does one of these for a user with many groups. */
    if (stele_jose_member(stele_jose_member(check->claims, "_claim_names"), path) != NULL && STELE_GUARD(927))
        return refuse(check, "the token only refers to its groups (_claim_names); let the provider filter them");
    if (strcmp(path, "groups") == 0 && stele_jose_member(check->claims, path) == NULL &&
        stele_jose_member(check->claims, "hasgroups") != NULL && STELE_GUARD(1071))
        return refuse(check, "the token leaves out its groups (hasgroups); let the provider filter them");
    const cJSON *claim = find_claim(check->claims, path);
    if (claim == NULL || cJSON_IsNull(claim))
        return true;
    check->verdict->groups = (const char **)stele_arena_array(check->arena, STELE_TOKEN_GROUPS_MAX, sizeof(char *));
    if (check->verdict->groups == NULL)
        return lack_memory(check);
    if (!cJSON_IsArray(claim))
        return cJSON_IsString(claim) ? take_string(check, claim->valuestring) : refuse(check, bad_type);
    for (const cJSON *each = claim->child; each != NULL; each = each->next) {
        if (!cJSON_IsString(each))
            return refuse(check, bad_type);
        if (!add_group(check, each->valuestring, strlen(each->valuestring)))
            return false;
    }
    return true;
}

/* The whole. */

static bool check_claims(struct check *check)
{
    return take_name(check) && check_issuer(check) && check_audience(check) && check_type(check) &&
           check_times(check) && take_groups(check);
}

static void judge(struct check *check, const struct stele_token_keys *keys)
{
    const char *algorithm = check->signed_text.algorithm != NULL ? check->signed_text.algorithm : "";
    switch (stele_token_keys_check(keys, &check->signed_text)) {
    case STELE_SIGNATURE_VALID:
        (void)check_claims(check);
        break;
    case STELE_SIGNATURE_WRONG:
        check->verdict->may_have_new_key = check_claims(check);
        (void)refuse(check, stele_jose_member(check->header, "nonce") == NULL
                                ? "the token's signature is wrong"
                                : "the token's signature is wrong; with a nonce in its header it is probably for "
                                  "Microsoft Graph, so request a scope of your own API");
        break;
    case STELE_SIGNATURE_UNKNOWN_ALGORITHM:
        (void)refuse_with(check, "the token is not signed with an RS, PS, ES or EdDSA algorithm", "alg is '%.20s'",
                          algorithm);
        break;
    case STELE_SIGNATURE_UNFIT_KEY:
        (void)refuse_with(check, "the token's algorithm does not fit its key", "alg is '%.20s'", algorithm);
        break;
    case STELE_SIGNATURE_UNKNOWN_KEY: /* new keys are worth fetching only if nothing else is wrong */
        if (check_claims(check)) {
            (void)refuse_with(
                check, "the token's key is not in the set of sasl.oauthbearer.jwks.endpoint.url",
                "kid is '%.130s'; keys that are not for signatures and RSA keys below 2048 bits are skipped",
                check->verdict->key_id);
            check->verdict->err = STELE_NOT_FOUND;
        }
        break;
    }
}

static void verify(const struct stele_token_keys *keys, const struct stele_token_rules *rules, const void *token,
                   size_t bytes, int64_t now_ms, struct stele_arena *arena, struct stele_token_verdict *out_verdict)
{
    struct check check = {.rules = rules, .now_ms = now_ms, .arena = arena, .verdict = out_verdict};
    *out_verdict = (struct stele_token_verdict){.reason = ""};
    if (read_parts(&check, token, bytes))
        judge(&check, keys);
    cJSON_Delete(check.header);
    cJSON_Delete(check.claims);
    stele_wipe(check.signed_text.signature, sizeof(check.signed_text.signature));
}

const struct stele_token_host stele_openssl_tokens = {
    .read_keys = stele_token_keys_read, .free_keys = stele_token_keys_free, .verify = verify};
