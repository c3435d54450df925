#include "node/net/users.h"

#include "base/guard.h"
#include "node/metadata/metadata_security.h"
#include "node/metadata/metadata_view.h"

#include <string.h>

/* NULL: there is none that can be used. */
static const struct stele_scram_record *find_record(const struct stele_metadata_view *view, const char *name,
                                                    enum stele_sasl_mechanism mechanism)
{
    const size_t key_bytes = stele_hash_bytes(stele_scram_hash(mechanism));
    const struct stele_scram_record *record =
        view != NULL ? stele_security_verifier(&view->security->tables, name, (enum stele_scram_mechanism)mechanism)
                     : NULL;
    return record != NULL && record->salt_bytes <= STELE_SALT_BYTES_MAX && record->stored_key_bytes == key_bytes &&
                   record->server_key_bytes == key_bytes && record->iterations <= STELE_ITERATIONS_MAX
               ? record
               : NULL;
}

static bool make_decoy(struct stele_shard *shard, const char *name, enum stele_sasl_mechanism mechanism,
                       struct stele_verifier *out_verifier)
{
    const struct stele_node_context *node = shard->node;
    const char *key = node->has_cluster_id ? node->cluster_id : node->login.decoy_key;
    *out_verifier = (struct stele_verifier){
        .mechanism = mechanism, .iterations = STELE_ITERATIONS_MIN, .salt_bytes = STELE_SASL_RANDOM_BYTES};
    if (!shard->env->ops->crypto->hmac(stele_scram_hash(mechanism), key, strlen(key), name, strlen(name),
                                       out_verifier->salt))
        return false;
    stele_sasl_spell((char *)out_verifier->salt);
    return true;
}

bool stele_user_find(struct stele_shard *shard, const char *name, enum stele_sasl_mechanism mechanism,
                     struct stele_verifier *out_verifier, enum stele_user_origin *out_origin)
{
    const struct stele_metadata_view *view = stele_shard_view(shard);
    const struct stele_file_user *user = stele_login_config_user(&shard->node->login, name);
    if (mechanism == STELE_SASL_PLAIN)
        mechanism = user == NULL && find_record(view, name, STELE_SASL_SCRAM_SHA_512) == NULL &&
                            find_record(view, name, STELE_SASL_SCRAM_SHA_256) != NULL
                        ? STELE_SASL_SCRAM_SHA_256
                        : STELE_SASL_SCRAM_SHA_512;
    const struct stele_scram_record *record = find_record(view, name, mechanism);
    *out_origin = STELE_USER_UNKNOWN;
    if (!make_decoy(shard, name, mechanism, out_verifier)) /* always, so that the time tells nothing */
        return false;
    if (user != NULL) {
        *out_origin = STELE_USER_OF_FILE;
        *out_verifier = mechanism == STELE_SASL_SCRAM_SHA_256 ? user->sha_256 : user->sha_512;
    } else if (record != NULL) {
        *out_origin = STELE_USER_OF_METADATA;
        out_verifier->iterations = record->iterations;
        out_verifier->salt_bytes = record->salt_bytes;
        memcpy(out_verifier->salt, record->salt, record->salt_bytes);
        memcpy(out_verifier->stored_key, record->stored_key, record->stored_key_bytes);
        memcpy(out_verifier->server_key, record->server_key, record->server_key_bytes);
    }
    return true;
}

bool stele_user_find_plain(struct stele_shard *shard, const struct stele_listener_login *listener, bool accepts_peers,
                           const char *name, struct stele_verifier *out_verifier, enum stele_user_origin *out_origin)
{
    if (listener->plain_user_count == 0 || !STELE_GUARD(1801) ||
        (accepts_peers && stele_login_config_user(&shard->node->login, name) != NULL))
        return stele_user_find(shard, name, STELE_SASL_PLAIN, out_verifier, out_origin);
    *out_origin = STELE_USER_UNKNOWN;
    if (!make_decoy(shard, name, STELE_SASL_SCRAM_SHA_512, out_verifier))
        return false;
    for (size_t i = 0; i < listener->plain_user_count; i++) {
        if (strcmp(listener->plain_users[i].name, name) == 0) {
            *out_origin = STELE_USER_OF_LISTENER;
            *out_verifier = listener->plain_users[i].verifier;
        }
    }
    return true;
}

void stele_user_bind(struct stele_identity *identity, const struct stele_verifier *verifier)
{
    identity->mechanism = (int)verifier->mechanism;
    identity->checked_offset = -1;
    memcpy(identity->key_prefix, verifier->stored_key, sizeof(identity->key_prefix));
}

bool stele_user_is_current(struct stele_shard *shard, struct stele_identity *identity)
{
    if (identity->mechanism == STELE_SASL_NONE)
        return true;
    const struct stele_metadata_view *view = stele_shard_view(shard);
    if (view == NULL)
        return false;
    if (view->offset <= identity->checked_offset)
        return true;
    const struct stele_scram_record *record =
        find_record(view, identity->name, (enum stele_sasl_mechanism)identity->mechanism);
    if (record == NULL || memcmp(record->stored_key, identity->key_prefix, sizeof(identity->key_prefix)) != 0)
        return false;
    identity->checked_offset = view->offset;
    return true;
}
