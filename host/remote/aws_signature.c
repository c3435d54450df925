#include "host/remote/aws_signature.h"

#include "base/check.h"
#include "base/crypto.h"

#include <ctype.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

enum { HASH_BYTES = 32, NAME_BYTES = 48, DAY_BYTES = 8 };

struct header {
    char name[NAME_BYTES]; /* in lower case */
    const char *value;
};

void stele_aws_time_write(int64_t ms, char out_time[STELE_AWS_TIME_BYTES])
{
    const time_t seconds = ms / 1000;
    struct tm parts;
    if (gmtime_r(&seconds, &parts) == NULL || strftime(out_time, STELE_AWS_TIME_BYTES, "%Y%m%dT%H%M%SZ", &parts) == 0)
        out_time[0] = '\0';
}

void stele_aws_hash_write(const uint8_t hash[32], char out_text[STELE_AWS_HASH_BYTES])
{
    for (size_t i = 0; i < HASH_BYTES; i++)
        (void)snprintf(out_text + 2 * i, 3, "%02x", hash[i]);
}

static int compare_headers(const void *one, const void *other)
{
    return strcmp(((const struct header *)one)->name, ((const struct header *)other)->name);
}

static size_t sort_headers(const char *const *lines, struct header out_headers[STELE_AWS_HEADERS_MAX])
{
    size_t count = 0;
    for (; lines[count] != NULL; count++) {
        const char *line = lines[count];
        const size_t name_bytes = strcspn(line, ":");
        STELE_ASSERT(count < STELE_AWS_HEADERS_MAX && name_bytes < NAME_BYTES && line[name_bytes] == ':');
        out_headers[count] = (struct header){.value = line + name_bytes + 1};
        for (size_t i = 0; i < name_bytes; i++)
            out_headers[count].name[i] = (char)tolower((uint8_t)line[i]);
    }
    qsort(out_headers, count, sizeof(*out_headers), compare_headers);
    return count;
}

static bool add(EVP_MD_CTX *digest, const char *text, size_t count, const char *end)
{
    return EVP_DigestUpdate(digest, text, count) == 1 && EVP_DigestUpdate(digest, end, strlen(end)) == 1;
}

static bool add_line(EVP_MD_CTX *digest, const char *text)
{
    return add(digest, text, strlen(text), "\n");
}

/* The words of its value are joined by single spaces. */
static bool add_header(EVP_MD_CTX *digest, const struct header *header)
{
    bool is_ok = add(digest, header->name, strlen(header->name), ":");
    for (const char *word = header->value + strspn(header->value, " "); is_ok && *word != '\0';) {
        const size_t count = strcspn(word, " ");
        const char *next = word + count + strspn(word + count, " ");
        is_ok = add(digest, word, count, *next != '\0' ? " " : "");
        word = next;
    }
    return is_ok && add_line(digest, "");
}

/* Hashes the canonical request, and lists the names of its headers. */
static bool hash_request(const struct stele_aws_request *request, char *out_names, uint8_t out_hash[HASH_BYTES])
{
    struct header headers[STELE_AWS_HEADERS_MAX];
    const size_t count = sort_headers(request->headers, headers), path_bytes = strcspn(request->target, "?");
    EVP_MD_CTX *digest = EVP_MD_CTX_new();
    bool is_ok = digest != NULL && EVP_DigestInit_ex(digest, EVP_sha256(), NULL) == 1 &&
                 add_line(digest, request->method) && add(digest, request->target, path_bytes, "\n") &&
                 add_line(digest, request->target + path_bytes + (request->target[path_bytes] == '?'));
    char *end = out_names;
    for (size_t i = 0; i < count; i++) {
        is_ok = is_ok && add_header(digest, &headers[i]);
        end = stpcpy(stpcpy(end, i > 0 ? ";" : ""), headers[i].name);
    }
    is_ok = is_ok && add_line(digest, "") && add_line(digest, out_names) &&
            add(digest, request->payload_hash, strlen(request->payload_hash), "") &&
            EVP_DigestFinal_ex(digest, out_hash, NULL) == 1;
    EVP_MD_CTX_free(digest);
    return is_ok;
}

/* Each text is authenticated with the result of the one before, and the first with the secret. */
static bool chain(const char *secret, const char *const *texts, uint8_t out_sum[HASH_BYTES])
{
    char key[STELE_AWS_KEY_BYTES + 4];
    int key_bytes = snprintf(key, sizeof(key), "AWS4%s", secret);
    bool is_ok = true;
    for (; is_ok && *texts != NULL; texts++) {
        is_ok = HMAC(EVP_sha256(), key, key_bytes, (const uint8_t *)*texts, strlen(*texts), out_sum, NULL) != NULL;
        memcpy(key, out_sum, HASH_BYTES);
        key_bytes = HASH_BYTES;
    }
    stele_wipe(key, sizeof(key));
    return is_ok;
}

bool stele_aws_sign(const struct stele_aws_request *request, const struct stele_aws_keys *keys,
                    char out_header[STELE_AWS_AUTHORIZATION_BYTES])
{
    char names[STELE_AWS_HEADERS_MAX * NAME_BYTES] = "", hex[STELE_AWS_HASH_BYTES], day[DAY_BYTES + 1];
    char scope[STELE_AWS_WORD_BYTES + 32], summary[256];
    uint8_t hash[HASH_BYTES] = {0};
    bool is_ok = hash_request(request, names, hash);
    stele_aws_hash_write(hash, hex);
    (void)snprintf(day, sizeof(day), "%.*s", DAY_BYTES, request->time);
    (void)snprintf(scope, sizeof(scope), "%s/%s/s3/aws4_request", day, request->region);
    (void)snprintf(summary, sizeof(summary), "AWS4-HMAC-SHA256\n%s\n%s\n%s", request->time, scope, hex);
    const char *const texts[] = {day, request->region, "s3", "aws4_request", summary, NULL};
    is_ok = is_ok && chain(keys->secret, texts, hash);
    stele_aws_hash_write(hash, hex);
    ERR_clear_error();
    return is_ok && snprintf(out_header, STELE_AWS_AUTHORIZATION_BYTES,
                             "Authorization: AWS4-HMAC-SHA256 Credential=%s/%s, SignedHeaders=%s, Signature=%s",
                             keys->id, scope, names, hex) < STELE_AWS_AUTHORIZATION_BYTES;
}
