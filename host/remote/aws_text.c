#include "host/remote/aws_text.h"

#include "base/crypto.h"
#include "base/guard.h"

#include <cjson/cJSON.h>
#include <stddef.h>
#include <stdio.h>
#include <strings.h>
#include <time.h>

#define WORD_CHARS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_."

bool stele_aws_is_word(const char *text)
{
    const size_t count = strspn(text, WORD_CHARS);
    return count > 0 && count < STELE_AWS_WORD_BYTES && text[count] == '\0';
}

bool stele_aws_time_read(const char *text, int64_t *out_ms)
{
    struct tm time = {.tm_sec = 0}, zone = {.tm_sec = 0};
    const char *rest = strptime(text, "%Y-%m-%dT%H:%M:%S", &time);
    if (rest != NULL && *rest == '.')
        rest += 1 + strspn(rest + 1, "0123456789");
    if (rest != NULL && *rest != '\0')
        rest = strptime(rest, "%z", &zone);
    if (rest == NULL || *rest != '\0')
        return false;
    *out_ms = ((int64_t)timegm(&time) - zone.tm_gmtoff) * 1000;
    return true;
}

char *stele_aws_encode(const char *text, char *out_text)
{
    for (; *text != '\0'; text++) {
        if (strchr(WORD_CHARS "~", *text) != NULL)
            *out_text++ = *text;
        else
            out_text += snprintf(out_text, 4, "%%%02X", (uint8_t)*text);
    }
    *out_text = '\0';
    return out_text;
}

/* Credentials. */

static bool copy_printable(char *out_text, size_t bytes, const char *text)
{
    const size_t count = strlen(text);
    for (size_t i = 0; i < count; i++) {
        if (text[i] < ' ' || text[i] > '~')
            return false;
    }
    if (count < bytes)
        memcpy(out_text, text, count + 1);
    return count < bytes;
}

bool stele_aws_keys_set(struct stele_aws_keys *keys, const char *id, const char *secret, const char *token)
{
    return id != NULL && id[0] != '\0' && secret != NULL && secret[0] != '\0' &&
           copy_printable(keys->id, sizeof(keys->id), id) &&
           copy_printable(keys->secret, sizeof(keys->secret), secret) &&
           copy_printable(keys->token, sizeof(keys->token), token != NULL ? token : "");
}

static char *member_of(const cJSON *object, const char *name)
{
    return cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(object, name));
}

bool stele_aws_keys_from_json(const char *text, struct stele_aws_keys *out_keys)
{
    cJSON *root = cJSON_Parse(text);
    const char *expiry = member_of(root, "Expiration");
    char *secret = member_of(root, "SecretAccessKey");
    out_keys->expiry_ms = 0;
    const bool is_valid =
        stele_aws_keys_set(out_keys, member_of(root, "AccessKeyId"), secret, member_of(root, "Token")) &&
        (expiry == NULL || stele_aws_time_read(expiry, &out_keys->expiry_ms));
    if (secret != NULL)
        stele_wipe(secret, strlen(secret));
    cJSON_Delete(root);
    return is_valid;
}

struct sts_reader {
    struct stele_aws_keys *keys;
    bool is_valid;
};

static void on_sts_element(void *arg, const char *path, const char *text)
{
    static const char parent[] = "/AssumeRoleWithWebIdentityResponse/AssumeRoleWithWebIdentityResult/Credentials/";
    struct sts_reader *reader = arg;
    struct stele_aws_keys *keys = reader->keys;
    if (strncmp(path, parent, sizeof(parent) - 1) != 0)
        return;
    const char *name = path + sizeof(parent) - 1;
    if (strcmp(name, "AccessKeyId") == 0)
        reader->is_valid &= copy_printable(keys->id, sizeof(keys->id), text);
    else if (strcmp(name, "SecretAccessKey") == 0)
        reader->is_valid &= copy_printable(keys->secret, sizeof(keys->secret), text);
    else if (strcmp(name, "SessionToken") == 0)
        reader->is_valid &= copy_printable(keys->token, sizeof(keys->token), text);
    else if (strcmp(name, "Expiration") == 0)
        reader->is_valid &= stele_aws_time_read(text, &keys->expiry_ms);
}

bool stele_aws_keys_from_sts(const char *text, struct stele_aws_keys *out_keys)
{
    struct sts_reader reader = {.keys = out_keys, .is_valid = true};
    *out_keys = (struct stele_aws_keys){.expiry_ms = 0};
    return stele_xml_read(text, strlen(text), on_sts_element, &reader) && reader.is_valid && out_keys->id[0] != '\0' &&
           out_keys->secret[0] != '\0';
}

/* Configuration files. */

struct span {
    const char *at, *end;
};

static struct span trimmed(const char *at, const char *end)
{
    while (at < end && strchr(" \t", *at) != NULL)
        at++;
    while (end > at && strchr(" \t", end[-1]) != NULL)
        end--;
    return (struct span){at, end};
}

static bool spells(struct span span, const char *text, int (*compare)(const char *, const char *, size_t))
{
    return (size_t)(span.end - span.at) == strlen(text) && compare(span.at, text, strlen(text)) == 0;
}

/* A comment begins with a blank, as in AWS's SDKs. */
static struct span value_of(const char *at, const char *end)
{
    struct span value = trimmed(at, end);
    const char *quote = value.at < value.end && (*value.at == '"' || *value.at == '\'')
                            ? memchr(value.at + 1, *value.at, (size_t)(value.end - value.at - 1))
                            : NULL;
    for (const char *next = quote != NULL ? quote : value.at; next + 1 < value.end; next++) {
        if (strchr(" \t", next[0]) != NULL && strchr("#;", next[1]) != NULL)
            value = trimmed(at, next);
    }
    return quote != NULL && quote + 1 == value.end ? (struct span){value.at + 1, quote} : value;
}

static bool is_heading_of(struct span line, const char *section, bool is_plain)
{
    const char *close = memchr(line.at, ']', (size_t)(line.end - line.at));
    if (close == NULL)
        return false;
    const struct span heading = trimmed(line.at + 1, close);
    const ptrdiff_t kind_bytes = (ptrdiff_t)strcspn(section, " ");
    if (spells(heading, section, strncmp))
        return true;
    return !is_plain && section[kind_bytes] == ' ' && heading.end - heading.at > kind_bytes &&
           strncmp(heading.at, section, (size_t)kind_bytes) == 0 && strchr(" \t", heading.at[kind_bytes]) != NULL &&
           spells(value_of(heading.at + kind_bytes, heading.end), section + kind_bytes + 1, strncmp);
}

/* Empty if it is missing. A name without a value opens a block of the lines that are indented below it. `name` must be
 * in the block of `parent`, or in none if that is NULL. Without a `name`, the result is the section's heading. The
 * first `skipped` values do not count. */
static struct span find_value(const char *text, const char *section, const char *parent, const char *name, int skipped,
                              bool is_plain)
{
    bool is_in_section = false, is_parent = false;
    ptrdiff_t block_indent = PTRDIFF_MAX;
    text += strncmp(text, "\xef\xbb\xbf", 3) == 0 ? 3 : 0;
    for (const char *end = text; *text != '\0'; text = end + (*end != '\0')) {
        end = text + strcspn(text, "\r\n");
        const struct span line = trimmed(text, end);
        if (line.at < line.end && *line.at == '[') {
            is_in_section = is_heading_of(line, section, is_plain);
            block_indent = PTRDIFF_MAX;
            if (is_in_section && name == NULL)
                return line;
            continue;
        }
        const char *mark = line.at + strcspn(line.at, is_plain ? "=\r\n" : "=:\r\n");
        if (!is_in_section || mark >= line.end || strchr("#;", *line.at) != NULL)
            continue;
        const struct span key = trimmed(line.at, mark), value = value_of(mark + 1, line.end);
        const bool is_nested = line.at - text > block_indent;
        if (!is_nested) {
            is_parent = parent != NULL && spells(key, parent, strncasecmp);
            block_indent = is_parent || mark + 1 == line.end ? line.at - text : PTRDIFF_MAX;
        }
        if ((is_nested ? is_parent : parent == NULL) && name != NULL && spells(key, name, strncasecmp) &&
            skipped-- == 0)
            return value;
    }
    return (struct span){text, text};
}

static bool copy_span(struct span value, char *out_value, size_t bytes)
{
    const size_t count = (size_t)(value.end - value.at);
    if (count == 0 || count >= bytes)
        return false;
    memcpy(out_value, value.at, count);
    out_value[count] = '\0';
    return true;
}

bool stele_aws_profile_value(const char *text, const char *section, const char *name, char *out_value, size_t bytes)
{
    return copy_span(find_value(text, section, NULL, name, 0, false), out_value, bytes);
}

bool stele_aws_profile_has(const char *text, const char *section, const char *name)
{
    const struct span value = find_value(text, section, NULL, name, 0, false);
    return value.at < value.end;
}

bool stele_aws_has_plain(const char *text, const char *section, const char *name)
{
    const struct span value = find_value(text, section, NULL, name, 0, true);
    return value.at < value.end && stele_aws_profile_has(text, section, name);
}

bool stele_aws_has_twice(const char *text, const char *section, const char *name)
{
    const struct span value = find_value(text, section, NULL, name, 1, false);
    return value.at < value.end;
}

bool stele_aws_has_section(const char *text, const char *section)
{
    return stele_aws_profile_has(text, section, NULL);
}

bool stele_aws_s3_endpoint(const char *text, const char *services, char *out_value, size_t bytes)
{
    char section[STELE_AWS_KEY_BYTES + 16];
    (void)snprintf(section, sizeof(section), "services %s", services);
    return copy_span(find_value(text, section, "s3", "endpoint_url", 0, false), out_value, bytes);
}

/* Errors. */

static void copy_message(const char *text, struct stele_aws_error *error)
{
    (void)snprintf(error->message, sizeof(error->message), "%s", text + strspn(text, " \t\r\n"));
    for (char *at = error->message; *at != '\0'; at++) {
        if ((uint8_t)*at < ' ' || (uint8_t)*at > '~')
            *at = (uint8_t)*at < ' ' ? ' ' : '?';
    }
}

static void on_error_element(void *arg, const char *path, const char *text)
{
    struct stele_aws_error *error = arg;
    if (strcmp(path, "/Error/Message") == 0 || strcmp(path, "/ErrorResponse/Error/Message") == 0)
        copy_message(text, error);
    if (!stele_aws_is_word(text))
        return;
    if (strcmp(path, "/Error/Code") == 0 || strcmp(path, "/ErrorResponse/Error/Code") == 0)
        memcpy(error->code, text, strlen(text) + 1);
    else if (strcmp(path, "/Error/Region") == 0)
        memcpy(error->region, text, strlen(text) + 1);
}

struct stele_aws_error stele_aws_error_read(const void *bytes, size_t count)
{
    struct stele_aws_error error = {.code = ""};
    return stele_xml_read(bytes, count, on_error_element, &error) ? error : (struct stele_aws_error){.code = ""};
}

void stele_aws_error_hide(struct stele_aws_error *error, const char *secret)
{
    const struct stele_aws_error seen = *error;
    const size_t secret_bytes = strlen(secret), window = stele_min_size(secret_bytes, 8);
    const size_t message_bytes = strlen(seen.message);
    for (size_t at = 0; window > 0 && at + window <= message_bytes; at++) {
        if (memmem(secret, secret_bytes, seen.message + at, window) != NULL && STELE_GUARD(1703))
            memset(error->message + at, '*', window);
    }
}

void stele_aws_error_write(const struct stele_aws_error *error, int status, char *out_text, size_t bytes)
{
    (void)snprintf(out_text, bytes, "status %d%s%s%s%s", status, error->code[0] != '\0' ? " " : "", error->code,
                   error->message[0] != '\0' ? ": " : "", error->message);
}
