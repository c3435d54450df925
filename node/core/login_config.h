/* How a node authenticates others and itself: the sasl.* settings and the credentials file. It needs no metadata, so it
 * works before the quorum exists. It is constant from the node's start, and all zero without TLS or SASL.
 *
 * The credentials file has one NAME=PASSWORD a line. Both parts are taken literally, up to the line's LF or CRLF. Empty
 * lines and lines that start with # are skipped. */
#ifndef STELE_NODE_CORE_LOGIN_CONFIG_H
#define STELE_NODE_CORE_LOGIN_CONFIG_H

#include "node/core/listeners.h"
#include "node/core/principal_mapping.h"
#include "node/core/token_config.h"
#include "proto/sasl_client.h"

enum { STELE_FILE_USERS_MAX = 64 };

struct stele_file_user {
    char name[STELE_USER_BYTES_MAX + 1];
    struct stele_verifier sha_256, sha_512;
};

/** A user of a listener's JAAS line for PLAIN. */
struct stele_plain_user {
    char name[STELE_USER_BYTES_MAX + 1];
    struct stele_verifier verifier;
};

/** In the scope LISTENER.plain, it holds those users in the form of the credentials file. */
#define STELE_PLAIN_USERS_SETTING "sasl.plain.jaas.users"

/** How one listener names the certificates of its clients. */
struct stele_certificate_naming {
    struct stele_principal_mapping *mapping; /* NULL: DEFAULT */
    bool ignores_legacy_names;
};

enum { STELE_PASSWORD_SETS = 1024, STELE_PASSWORD_WAYS = 8, STELE_LOGIN_SOURCE_KINDS = 3, STELE_LOGIN_SOURCES = 256 };

/** What the shards share about PLAIN logins (node/net/password_check.h). */
struct stele_password_history {
    uint8_t key[32];                                                  /* random and constant */
    _Atomic uint64_t right[STELE_PASSWORD_SETS][STELE_PASSWORD_WAYS]; /* keyed hashes; 0: empty */
    _Atomic int64_t wrong_count;
    _Atomic int64_t last_wrong[STELE_LOGIN_SOURCE_KINDS][STELE_LOGIN_SOURCES]; /* wrong_count then, by hash */
};

/** The SASL settings of one listener; all zero without SASL. */
struct stele_listener_login {
    unsigned mechanisms;                           /* 1 << mechanism for each enabled one */
    int64_t reauth_ms[STELE_SASL_OAUTHBEARER + 1]; /* connections.max.reauth.ms, by mechanism */
    bool has_clear_plain;                          /* no TLS, and the configuration names PLAIN */
    struct stele_plain_user *plain_users;          /* in `texts` */
    size_t plain_user_count;
    struct stele_token_rules rules;
    struct stele_key_source key_source;
    struct stele_key_set *keys; /* node/net/key_sets.h; NULL without OAUTHBEARER */
};

struct stele_login_config {
    bool has_sasl;                                              /* on any listener */
    bool has_groups;                                            /* a listener takes groups from tokens */
    struct stele_listener_login listeners[STELE_LISTENERS_MAX]; /* by the listener's index */
    struct stele_arena texts;
    uint32_t frame_bytes_max;
    int64_t timeout_ms, failure_delay_ms;
    int pending_max; /* unauthenticated connections of one listener */
    struct stele_file_user *users;
    size_t user_count;
    struct stele_password_history *history;
    struct stele_credentials own;                /* for connections to other nodes */
    char decoy_key[STELE_SASL_RANDOM_BYTES + 1]; /* for the salts of unknown users, until there is a cluster id */
    struct stele_certificate_naming namings[STELE_LISTENERS_MAX]; /* by the listener's index */
};

/** Reads the settings and the credentials file; each user takes some milliseconds. `config` must be zero. Call deinit
 * after a failure too. Errors: INVALID_CONFIG, NO_MEMORY; `error` says why, and quotes nothing from the file. */
STELE_MUST_CHECK enum stele_err stele_login_config_load(struct stele_login_config *config, struct stele_env *env,
                                                        const struct stele_settings *settings,
                                                        const struct stele_listeners *listeners,
                                                        struct stele_error *error);
void stele_login_config_deinit(struct stele_login_config *config, struct stele_mem *mem);

/** Whether the mechanism is offered on a connection. PLAIN needs encryption, or `has_clear_plain`. */
bool stele_login_config_offers(const struct stele_listener_login *listener, enum stele_sasl_mechanism mechanism,
                               bool is_encrypted);
/** The listener's sasl.enabled.mechanisms, with 1 << mechanism for each; 0 if it does not use SASL. */
unsigned stele_listener_mechanisms(const struct stele_settings *settings, const struct stele_listener *listener);
/** NULL: the credentials file does not have that user. */
const struct stele_file_user *stele_login_config_user(const struct stele_login_config *config, const char *name);

/** Parses one line of a credentials file, without its LF. `out->user` is empty for a line to skip. Returns why the line
 * is not valid, as a constant sentence, or NULL. */
const char *stele_credentials_line(const char *line, size_t count, struct stele_credentials *out);

#endif
