/* Any bytes as a token, and as the header and the claims of one, with a line break between them. Claims are also read
 * when the key is unknown, so no signature is needed to reach them. */
#include "base/test/support.h"
#include "host/token/token.h"

#include <openssl/evp.h>
#include <string.h>

enum { INPUT_BYTES_MAX = 4096 };

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count);

static void check(bool is_true)
{
    if (!is_true)
        __builtin_trap();
}

static void verify(const void *token, size_t bytes)
{
    static const char json[] = "{\"keys\":[{\"kid\":\"k\",\"kty\":\"EC\",\"crv\":\"P-256\","
                               "\"x\":\"f83OJ3D2xF1Bg8vub9tLe1gHMzV76e8Tus9uPHvRVEU\","
                               "\"y\":\"x_FEzRu9m36HLN_tue659LNpXW6pCyStikYjKIWI5a0\"}]}";
    static const struct stele_token_rules rules = {"id", "a, b", "sub", "realm.roles", ",", 30000, "", "p/"};
    static struct stele_test_mem keys_memory;
    static struct stele_token_keys *keys;
    struct stele_token_verdict verdict;
    struct stele_test_mem memory;
    struct stele_arena arena;
    size_t count = 0;
    if (keys == NULL) {
        stele_test_mem_init(&keys_memory);
        check(stele_openssl_tokens.read_keys(&keys_memory.mem, json, strlen(json), &keys, &count, NULL) == STELE_OK);
    }
    stele_test_mem_init(&memory);
    stele_arena_init(&arena, &memory.mem, STELE_MEM_REQUEST, 0);
    stele_openssl_tokens.verify(keys, &rules, token, bytes, 1000000, &arena, &verdict);
    check(verdict.err == STELE_SASL_AUTHENTICATION_FAILED || verdict.err == STELE_NOT_FOUND);
    check(verdict.reason[0] != 0 && verdict.group_count <= STELE_TOKEN_GROUPS_MAX);
    stele_arena_deinit(&arena);
    check(stele_mem_is_empty(&memory.mem));
}

static char *put_part(char *to, const uint8_t *bytes, size_t count)
{
    (void)EVP_EncodeBlock((unsigned char *)to, bytes, (int)count);
    for (; *to != 0 && *to != '='; to++)
        *to = (char)(*to == '+' ? '-' : *to == '/' ? '_' : *to);
    *to = '.';
    return to + 1;
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count)
{
    char token[2 * INPUT_BYTES_MAX];
    const uint8_t *split = count > 0 && count <= INPUT_BYTES_MAX ? memchr(bytes, '\n', count) : NULL;
    verify(bytes, count);
    if (split == NULL)
        return 0;
    char *end =
        put_part(put_part(token, bytes, (size_t)(split - bytes)), split + 1, count - (size_t)(split + 1 - bytes));
    verify(token, (size_t)(end - token));
    return 0;
}
