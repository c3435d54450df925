#include "proto/sasl_client.h"

#include <string.h>

static void put_name(struct stele_sasl_token *token, const char *name)
{
    for (; *name != 0; name++) {
        if (*name == ',' || *name == '=')
            stele_scram__put_text(token, *name == ',' ? "=2C" : "=3D");
        else
            stele_scram__put(token, name, 1);
    }
}

void stele_sasl_client_begin(struct stele_sasl_client *client, const struct stele_credentials *credentials,
                             const char *nonce, struct stele_sasl_token *out_token)
{
    *client = (struct stele_sasl_client){.credentials = credentials};
    out_token->count = 0;
    if (credentials->mechanism == STELE_SASL_PLAIN) {
        stele_scram__put(out_token, "", 1);
        stele_scram__put(out_token, credentials->user, strlen(credentials->user) + 1);
        stele_scram__put_text(out_token, credentials->password);
        return;
    }
    stele_scram__put_text(out_token, "n,,");
    const size_t header_bytes = out_token->count;
    stele_scram__put_text(out_token, "n=");
    put_name(out_token, credentials->user);
    stele_scram__put_text(out_token, ",r=");
    stele_scram__put_text(out_token, nonce);
    struct stele_scram_text copy =
        stele_scram__record(&client->transcript, out_token->bytes + header_bytes, out_token->count - header_bytes);
    client->nonce = (struct stele_scram_text){copy.at + copy.count - strlen(nonce), strlen(nonce)};
}

/* 0: it is not a number. It saturates above the limit. */
static int32_t read_iterations(struct stele_scram_text text)
{
    int32_t value = 0;
    for (size_t i = 0; i < text.count; i++) {
        if (text.at[i] < '0' || text.at[i] > '9')
            return 0;
        value = (int32_t)stele_min_i64(value * 10 + (text.at[i] - '0'), STELE_ITERATIONS_MAX + 1);
    }
    return value;
}

static bool read_challenge(const struct stele_sasl_client *client, const void *token, size_t count,
                           struct stele_scram_text *out_nonce, struct stele_verifier *out_verifier)
{
    struct stele_scram_text rest, salt, iterations;
    if (!stele_scram__open(token, count, &rest) || !stele_scram__attribute(&rest, 'r', out_nonce) ||
        !stele_scram__attribute(&rest, 's', &salt) || !stele_scram__attribute(&rest, 'i', &iterations))
        return false;
    out_verifier->mechanism = client->credentials->mechanism;
    out_verifier->iterations = read_iterations(iterations);
    out_verifier->salt_bytes = stele_scram__decode(salt, out_verifier->salt, sizeof(out_verifier->salt));
    return out_verifier->salt_bytes > 0 && out_nonce->count > client->nonce.count &&
           out_nonce->count - client->nonce.count <= STELE_SCRAM_NONCE_BYTES_MAX && stele_scram__is_nonce(*out_nonce) &&
           memcmp(out_nonce->at, client->nonce.at, client->nonce.count) == 0;
}

/* NULL: the crypto library failed. */
static const struct stele_scram_keys *find_keys(struct stele_scram_cache *cache, const struct stele_crypto *crypto,
                                                const struct stele_verifier *wanted, const char *password)
{
    for (size_t i = 0; i < STELE_SCRAM_CACHE_ENTRIES; i++) {
        const struct stele_verifier *cached = &cache->entries[i].verifier;
        if (cached->iterations == wanted->iterations && cached->salt_bytes == wanted->salt_bytes &&
            memcmp(cached->salt, wanted->salt, wanted->salt_bytes) == 0)
            return &cache->entries[i];
    }
    struct stele_scram_keys *keys = &cache->entries[cache->next++ % STELE_SCRAM_CACHE_ENTRIES];
    keys->verifier = *wanted;
    if (stele_verifier_derive(crypto, &keys->verifier, password, keys->client_key))
        return keys;
    stele_wipe(keys, sizeof(*keys));
    return NULL;
}

static enum stele_err prove(struct stele_sasl_client *client, const struct stele_crypto *crypto,
                            struct stele_scram_cache *cache, const void *token, size_t count,
                            struct stele_sasl_token *out_token, struct stele_error *error)
{
    struct stele_verifier wanted = {.mechanism = STELE_SASL_NONE};
    struct stele_scram_text nonce;
    uint8_t proof[STELE_HASH_BYTES_MAX];
    if (!read_challenge(client, token, count, &nonce, &wanted))
        return stele_error_set(error, STELE_SASL_AUTHENTICATION_FAILED, "the node sent a malformed SCRAM challenge");
    if (wanted.iterations < STELE_ITERATIONS_MIN || wanted.iterations > STELE_ITERATIONS_MAX)
        return stele_error_set(error, STELE_SASL_AUTHENTICATION_FAILED,
                               "the node asks for a SCRAM iteration count outside %d to %d", STELE_ITERATIONS_MIN,
                               STELE_ITERATIONS_MAX);
    const struct stele_scram_keys *keys = find_keys(cache, crypto, &wanted, client->credentials->password);
    stele_scram__put_text(out_token, "c=biws,r="); /* base64 of "n,," */
    stele_scram__put(out_token, nonce.at, nonce.count);
    (void)stele_scram__record(&client->transcript, token, count);
    (void)stele_scram__record(&client->transcript, out_token->bytes, out_token->count);
    if (keys != NULL) {
        memcpy(proof, keys->client_key, sizeof(proof));
        client->has_sent_proof =
            stele_scram__sign(crypto, &keys->verifier, &client->transcript, proof, client->server_signature);
    }
    if (client->has_sent_proof) {
        stele_scram__put_text(out_token, ",p=");
        stele_scram__put_base64(out_token, proof, stele_hash_bytes(stele_scram_hash(wanted.mechanism)));
    }
    stele_wipe(proof, sizeof(proof));
    return client->has_sent_proof ? STELE_OK : stele_error_set(error, STELE_NO_MEMORY, "the crypto library failed");
}

static bool is_signed(const struct stele_sasl_client *client, const struct stele_crypto *crypto, const void *token,
                      size_t count)
{
    const size_t bytes = stele_hash_bytes(stele_scram_hash(client->credentials->mechanism));
    struct stele_scram_text rest, text;
    uint8_t signature[STELE_HASH_BYTES_MAX];
    return stele_scram__open(token, count, &rest) && stele_scram__attribute(&rest, 'v', &text) &&
           stele_scram__decode(text, signature, bytes) == bytes &&
           crypto->is_equal(signature, client->server_signature, bytes);
}

enum stele_err stele_sasl_client_step(struct stele_sasl_client *client, const struct stele_crypto *crypto,
                                      struct stele_scram_cache *cache, const void *token, size_t count,
                                      struct stele_sasl_token *out_token, struct stele_error *error)
{
    out_token->count = 0;
    if (client->credentials->mechanism == STELE_SASL_PLAIN)
        return STELE_OK;
    if (!client->has_sent_proof)
        return prove(client, crypto, cache, token, count, out_token, error);
    if (!is_signed(client, crypto, token, count))
        return stele_error_set(error, STELE_SASL_AUTHENTICATION_FAILED,
                               "the node's SCRAM signature is wrong, so it may be an impostor; check the address");
    return STELE_OK;
}
