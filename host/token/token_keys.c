#include "host/token/token_keys.h"

#include "base/guard.h"
#include "host/token/jose_text.h"

#include <openssl/core_names.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/param_build.h>
#include <openssl/rsa.h>
#include <string.h>

enum {
    KEYS_MAX = 1000,
    TRIES_MAX = 16, /* verifications for one token */
    RSA_BITS_MIN = 2048,
    EXPONENT_BYTES_MAX = 8,
    COORDINATE_BYTES_MAX = 66,
};

enum family { RSA_KEY, P_256, P_384, P_521, EDWARDS };

static const struct algorithm {
    const char *name, *digest;
    enum family family;
    bool is_pss;
} algorithms[] = {
    {"RS256", "SHA256", RSA_KEY, false}, {"RS384", "SHA384", RSA_KEY, false}, {"RS512", "SHA512", RSA_KEY, false},
    {"PS256", "SHA256", RSA_KEY, true},  {"PS384", "SHA384", RSA_KEY, true},  {"PS512", "SHA512", RSA_KEY, true},
    {"ES256", "SHA256", P_256, false},   {"ES384", "SHA384", P_384, false},   {"ES512", "SHA512", P_521, false},
    {"EdDSA", NULL, EDWARDS, false},     {"Ed25519", NULL, EDWARDS, false},   {"Ed448", NULL, EDWARDS, false}};

static const struct curve {
    const char *type, *name;
    enum family family;
    size_t bytes; /* of a coordinate */
} curves[] = {{"EC", "P-256", P_256, 32},
              {"EC", "P-384", P_384, 48},
              {"EC", "P-521", P_521, COORDINATE_BYTES_MAX},
              {"OKP", "Ed25519", EDWARDS, 32},
              {"OKP", "Ed448", EDWARDS, 57}};

struct key {
    char *id;                     /* "" if it has none */
    const struct algorithm *only; /* NULL: it serves every algorithm of its family */
    const struct curve *curve;    /* NULL: RSA */
    EVP_PKEY *pkey;
};

struct stele_token_keys {
    struct stele_mem *mem;
    size_t count;
    struct key items[];
};

static const struct algorithm *algorithm_of(const char *name)
{
    for (size_t i = 0; name != NULL && i < STELE_ARRAY_LEN(algorithms); i++) {
        if (strcmp(name, algorithms[i].name) == 0)
            return &algorithms[i];
    }
    return NULL;
}

/* Reading keys. */

static bool has_value(const cJSON *object, const char *name, const char *expected)
{
    const char *value = stele_jose_string(object, name);
    return value != NULL && strcmp(value, expected) == 0;
}

/* Some providers write null for a member that they leave out. */
static const cJSON *optional_member(const cJSON *jwk, const char *name)
{
    const cJSON *member = stele_jose_member(jwk, name);
    return cJSON_IsNull(member) ? NULL : member;
}

/* Returns the number of bytes; 0: it is missing or malformed. Some providers pad their keys, or use plain Base64. */
static size_t read_bytes(const cJSON *jwk, const char *name, uint8_t *out, size_t capacity)
{
    const char *text = stele_jose_string(jwk, name);
    char digits[2 * STELE_SIGNATURE_BYTES_MAX];
    const size_t count = text != NULL ? strcspn(text, "=") : 0;
    size_t bytes = 0;
    if (count == 0 || count > sizeof(digits))
        return 0;
    for (size_t i = 0; i < count; i++)
        digits[i] = (char)(text[i] == '+' ? '-' : text[i] == '/' ? '_' : text[i]);
    return stele_jose_decode(digits, count, out, capacity, &bytes) ? bytes : 0;
}

static EVP_PKEY *public_key_of(const char *type, OSSL_PARAM *params)
{
    EVP_PKEY *pkey = NULL;
    EVP_PKEY_CTX *context = EVP_PKEY_CTX_new_from_name(NULL, type, NULL);
    if (context != NULL && params != NULL && EVP_PKEY_fromdata_init(context) == 1)
        (void)EVP_PKEY_fromdata(context, &pkey, EVP_PKEY_PUBLIC_KEY, params);
    EVP_PKEY_CTX_free(context);
    return pkey;
}

/* With an exponent of 1, anyone can sign. */
static bool is_strong_rsa(const BIGNUM *modulus, const BIGNUM *exponent)
{
    return BN_num_bits(modulus) >= RSA_BITS_MIN && BN_is_odd(exponent) && !BN_is_one(exponent);
}

static EVP_PKEY *read_rsa(const cJSON *jwk)
{
    uint8_t n[STELE_SIGNATURE_BYTES_MAX + 1], e[EXPONENT_BYTES_MAX]; /* Java writes a leading zero */
    BIGNUM *modulus = BN_bin2bn(n, (int)read_bytes(jwk, "n", n, sizeof(n)), NULL);
    BIGNUM *exponent = BN_bin2bn(e, (int)read_bytes(jwk, "e", e, sizeof(e)), NULL);
    OSSL_PARAM_BLD *builder = OSSL_PARAM_BLD_new();
    OSSL_PARAM *params = NULL;
    if (modulus != NULL && exponent != NULL && builder != NULL &&
        (is_strong_rsa(modulus, exponent) || !STELE_GUARD(913)) &&
        OSSL_PARAM_BLD_push_BN(builder, OSSL_PKEY_PARAM_RSA_N, modulus) == 1 &&
        OSSL_PARAM_BLD_push_BN(builder, OSSL_PKEY_PARAM_RSA_E, exponent) == 1)
        params = OSSL_PARAM_BLD_to_param(builder);
    EVP_PKEY *pkey = public_key_of("RSA", params);
    OSSL_PARAM_free(params);
    OSSL_PARAM_BLD_free(builder);
    BN_free(exponent);
    BN_free(modulus);
    return pkey;
}

/* Some providers leave out leading zeros. `out` is zeroed. */
static bool read_coordinate(const cJSON *jwk, const char *name, const struct curve *curve, uint8_t *out)
{
    uint8_t value[COORDINATE_BYTES_MAX];
    const size_t bytes = read_bytes(jwk, name, value, curve->bytes);
    memcpy(out + curve->bytes - bytes, value, bytes);
    return bytes > 0;
}

/* OpenSSL refuses a point that is not on its curve. */
static EVP_PKEY *read_point(const cJSON *jwk, const struct curve *curve)
{
    uint8_t point[1 + 2 * COORDINATE_BYTES_MAX] = {POINT_CONVERSION_UNCOMPRESSED};
    char name[8] = "";
    if (curve->family == EDWARDS)
        return EVP_PKEY_new_raw_public_key_ex(NULL, curve->name, NULL, point,
                                              read_bytes(jwk, "x", point, curve->bytes));
    if (!read_coordinate(jwk, "x", curve, point + 1) || !read_coordinate(jwk, "y", curve, point + 1 + curve->bytes))
        return NULL;
    (void)snprintf(name, sizeof(name), "%s", curve->name);
    OSSL_PARAM params[] = {OSSL_PARAM_construct_utf8_string(OSSL_PKEY_PARAM_GROUP_NAME, name, 0),
                           OSSL_PARAM_construct_octet_string(OSSL_PKEY_PARAM_PUB_KEY, point, 1 + 2 * curve->bytes),
                           OSSL_PARAM_construct_end()};
    return public_key_of("EC", params);
}

static bool is_for_verifying(const cJSON *jwk)
{
    const cJSON *operations = optional_member(jwk, "key_ops");
    bool may_verify = operations == NULL;
    for (const cJSON *each = operations != NULL ? operations->child : NULL; each != NULL; each = each->next)
        may_verify = may_verify || (cJSON_IsString(each) && strcmp(each->valuestring, "verify") == 0);
    return may_verify && (optional_member(jwk, "use") == NULL || has_value(jwk, "use", "sig"));
}

/* False: no memory. */
static bool add_key(struct stele_token_keys *keys, const cJSON *jwk)
{
    const char *id = stele_jose_string(jwk, "kid");
    struct key key = {.only = algorithm_of(stele_jose_string(jwk, "alg"))};
    if ((!is_for_verifying(jwk) && STELE_GUARD(914)) || (key.only == NULL && optional_member(jwk, "alg") != NULL))
        return true;
    for (size_t i = 0; i < STELE_ARRAY_LEN(curves); i++) {
        if (has_value(jwk, "kty", curves[i].type) && has_value(jwk, "crv", curves[i].name))
            key.curve = &curves[i];
    }
    key.pkey = key.curve != NULL ? read_point(jwk, key.curve) : has_value(jwk, "kty", "RSA") ? read_rsa(jwk) : NULL;
    if (key.pkey == NULL)
        return true;
    key.id = stele_mem_string(keys->mem, STELE_MEM_HOST, id != NULL ? id : "");
    keys->items[keys->count++] = key;
    return key.id != NULL;
}

static enum stele_err read_list(struct stele_mem *mem, const cJSON *list, struct stele_token_keys **out_keys,
                                struct stele_error *error)
{
    if (list == NULL || !cJSON_IsArray(list))
        return stele_error_set(error, STELE_MALFORMED,
                               "it is not a JSON object with the array \"keys\"; use the provider's jwks_uri");
    const size_t count = (size_t)cJSON_GetArraySize(list);
    if (count > KEYS_MAX)
        return stele_error_set(error, STELE_MALFORMED, "it has more than %d keys", KEYS_MAX);
    struct stele_token_keys *keys = stele_mem_alloc(mem, STELE_MEM_HOST, sizeof(*keys) + count * sizeof(struct key));
    if (keys == NULL)
        return stele_error_set(error, STELE_NO_MEMORY, "out of memory");
    keys->mem = mem;
    for (const cJSON *jwk = list->child; jwk != NULL; jwk = jwk->next) {
        if (!add_key(keys, jwk)) {
            stele_token_keys_free(keys);
            return stele_error_set(error, STELE_NO_MEMORY, "out of memory");
        }
    }
    *out_keys = keys;
    return STELE_OK;
}

enum stele_err stele_token_keys_read(struct stele_mem *mem, const void *json, size_t bytes,
                                     struct stele_token_keys **out_keys, size_t *out_count, struct stele_error *error)
{
    cJSON *root = stele_jose_parse(mem, json, bytes);
    *out_keys = NULL;
    const enum stele_err err = read_list(mem, stele_jose_member(root, "keys"), out_keys, error);
    *out_count = *out_keys != NULL ? (*out_keys)->count : 0;
    cJSON_Delete(root);
    ERR_clear_error(); /* TLS reads this thread's queue */
    return err;
}

void stele_token_keys_free(struct stele_token_keys *keys)
{
    if (keys == NULL)
        return;
    for (size_t i = 0; i < keys->count; i++) {
        EVP_PKEY_free(keys->items[i].pkey);
        stele_mem_free(keys->mem, keys->items[i].id);
    }
    stele_mem_free(keys->mem, keys);
}

/* Verifying. */

/* A token has ECDSA's two numbers side by side, and OpenSSL wants DER. Returns its length; 0: it is malformed. */
static size_t to_der(const struct curve *curve, const struct stele_signed_text *text, uint8_t *out)
{
    if (text->signature_bytes != 2 * curve->bytes)
        return 0;
    ECDSA_SIG *pair = ECDSA_SIG_new();
    BIGNUM *r = BN_bin2bn(text->signature, (int)curve->bytes, NULL);
    BIGNUM *s = BN_bin2bn(text->signature + curve->bytes, (int)curve->bytes, NULL);
    int bytes = 0;
    if (pair != NULL && r != NULL && s != NULL && ECDSA_SIG_set0(pair, r, s) == 1) {
        bytes = i2d_ECDSA_SIG(pair, &out);
    } else {
        BN_free(r);
        BN_free(s);
    }
    ECDSA_SIG_free(pair);
    return bytes > 0 ? (size_t)bytes : 0;
}

static bool is_signed_by(const struct key *key, const struct algorithm *algorithm, const struct stele_signed_text *text)
{
    uint8_t der[2 * COORDINATE_BYTES_MAX + 16];
    const bool is_ecdsa = key->curve != NULL && key->curve->family != EDWARDS;
    const size_t bytes = is_ecdsa ? to_der(key->curve, text, der) : text->signature_bytes;
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    EVP_PKEY_CTX *padding = NULL;
    const bool is_valid =
        bytes > 0 && context != NULL &&
        EVP_DigestVerifyInit_ex(context, &padding, algorithm->digest, NULL, NULL, key->pkey, NULL) == 1 &&
        (!algorithm->is_pss || (EVP_PKEY_CTX_set_rsa_padding(padding, RSA_PKCS1_PSS_PADDING) > 0 &&
                                EVP_PKEY_CTX_set_rsa_pss_saltlen(padding, RSA_PSS_SALTLEN_DIGEST) > 0)) &&
        EVP_DigestVerify(context, is_ecdsa ? der : text->signature, bytes, text->text, text->text_bytes) == 1;
    EVP_MD_CTX_free(context);
    ERR_clear_error();
    return is_valid;
}

static bool serves(const struct key *key, const struct algorithm *algorithm)
{
    return ((key->curve != NULL ? key->curve->family : RSA_KEY) == algorithm->family || !STELE_GUARD(915)) &&
           (key->only == NULL || key->only == algorithm || algorithm->family == EDWARDS || !STELE_GUARD(916));
}

enum stele_signature_check stele_token_keys_check(const struct stele_token_keys *keys,
                                                  const struct stele_signed_text *text)
{
    const struct algorithm *algorithm = algorithm_of(text->algorithm);
    bool has_id = false;
    int tries = 0;
    if (algorithm == NULL)
        return STELE_GUARD(917) ? STELE_SIGNATURE_UNKNOWN_ALGORITHM : STELE_SIGNATURE_VALID;
    for (size_t i = 0; keys != NULL && i < keys->count && tries < TRIES_MAX; i++) {
        const struct key *key = &keys->items[i];
        if (text->key_id != NULL && strcmp(key->id, text->key_id) != 0)
            continue;
        has_id = text->key_id != NULL;
        if (!serves(key, algorithm))
            continue;
        tries++;
        if (is_signed_by(key, algorithm, text) || !STELE_GUARD(918))
            return STELE_SIGNATURE_VALID;
    }
    return !has_id ? STELE_SIGNATURE_UNKNOWN_KEY : tries == 0 ? STELE_SIGNATURE_UNFIT_KEY : STELE_SIGNATURE_WRONG;
}
