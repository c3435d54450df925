#include "host/config/mirror_clients.h"

#include "base/list.h"
#include "base/properties.h"
#include "client/core/client_internal.h"
#include "host/client/foreign_properties.h"
#include "host/client/jaas.h"
#include "host/client/tokens.h"
#include "host/net/tcp.h"
#include "host/system/denial.h"
#include "host/system/password_file.h"
#include "host/tls/tls_client.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

enum { FILE_BYTES_MAX = 64 << 10, PEM_TEXTS_MAX = 3 };

/* The files that are in use. All connections with the same properties share one TLS context. */
struct stele_mirror_files {
    pthread_mutex_t lock;
    struct stele_list all;
};

struct client_file {
    struct stele_source_config config;
    struct stele_list link;
    int refs; /* guarded */
    struct stele_tls *tls;
    int pem_fds[PEM_TEXTS_MAX]; /* PEM text in the properties, as files in memory */
    int pem_count;
    char bootstrap[STELE_PROPERTY_VALUE_BYTES];
    char token[STELE_BEARER_BYTES_MAX + 1], extensions[STELE_BEARER_EXTENSIONS_BYTES_MAX + 1];
    size_t text_bytes;
    char text[FILE_BYTES_MAX + 1];
};

struct loading {
    const struct stele_mirror_clients *clients;
    struct client_file *file;
    struct stele_settings *settings;
    struct stele_property property;
    char value[2 * STELE_PROPERTY_VALUE_BYTES];
    struct stele_error error;
};

static const struct stele_mirror_clients *clients_of(const struct stele_source_host *host)
{
    return (const struct stele_mirror_clients *)host;
}

static void free_file(struct stele_mem *mem, struct client_file *file)
{
    stele_tls_free(file->tls);
    for (int i = 0; i < file->pem_count; i++)
        close(file->pem_fds[i]);
    stele_wipe(file, sizeof(*file));
    stele_mem_free(mem, file);
}

static enum stele_err refuse(struct loading *loading, const char *problem)
{
    return stele_error_set(&loading->error, STELE_INVALID_CONFIG, "%s", problem);
}

static enum stele_err read_text(struct loading *loading, const char *path)
{
    struct client_file *file = loading->file;
    struct stat about;
    ssize_t count = 1;
    const int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    const bool is_regular = fd >= 0 && fstat(fd, &about) == 0 && S_ISREG(about.st_mode);
    while (is_regular && count > 0 && file->text_bytes < sizeof(file->text)) {
        count = read(fd, file->text + file->text_bytes, sizeof(file->text) - file->text_bytes);
        file->text_bytes += count > 0 ? (size_t)count : 0;
    }
    const int failure = errno;
    if (fd >= 0)
        close(fd);
    if (fd < 0 || count < 0)
        return stele_error_set(&loading->error, STELE_INVALID_CONFIG,
                               "%s; every node needs this file in its mirror.config.dir",
                               stele_file_failure_text(path, failure, (char[STELE_FAILURE_TEXT_BYTES]){0}));
    if (!is_regular || file->text_bytes > FILE_BYTES_MAX)
        return refuse(loading, "it must be a regular file of at most 64 KiB");
    return STELE_OK;
}

static bool ends_with(const char *text, const char *end)
{
    return strlen(text) >= strlen(end) && strcmp(text + strlen(text) - strlen(end), end) == 0;
}

/* A relative file name is taken from mirror.config.dir. */
static enum stele_err set_property(struct loading *loading, const char *name, const char *value)
{
    const bool is_relative =
        (ends_with(name, ".location") || ends_with(name, ".file")) && value[0] != '/' && value[0] != 0;
    size_t count = strlen(value);
    while (count > 0 && !ends_with(name, "password") && (value[count - 1] == ' ' || value[count - 1] == '\t'))
        count--;
    (void)snprintf(loading->value, sizeof(loading->value), "%.4000s%s%.*s",
                   is_relative ? loading->clients->directory : "", is_relative ? "/" : "", (int)count, value);
    if (strcmp(name, "ssl.enabled.protocols") == 0)
        stele_foreign_tls_versions(loading->value);
    return stele_settings_set(loading->settings, name, loading->value, "file", &loading->error);
}

static enum stele_err take_pem(struct loading *loading, const char *name, const char *text)
{
    struct client_file *file = loading->file;
    char location[32];
    if (!stele_foreign_pem(text, loading->value, sizeof(loading->value)))
        return refuse(loading, "the value must be PEM text from -----BEGIN to -----END; end each line but the last "
                               "with a backslash");
    const int fd = file->pem_count < PEM_TEXTS_MAX ? memfd_create(name, MFD_CLOEXEC) : -1;
    if (fd >= 0)
        file->pem_fds[file->pem_count++] = fd;
    if (fd < 0 || write(fd, loading->value, strlen(loading->value)) != (ssize_t)strlen(loading->value))
        return refuse(loading, "cannot keep the text in memory; put it into a file, and name that in ssl.*.location");
    (void)snprintf(location, sizeof(location), "/proc/self/fd/%d", fd);
    return set_property(loading, name, location);
}

static const char *take_password(struct loading *loading, const char *value)
{
    const char *problem = stele_password_problem(value);
    if (problem == NULL)
        memcpy(loading->file->config.credentials.password, value, strlen(value) + 1);
    return problem;
}

/* A mirror contacts no token endpoint, so it keeps no client secret. */
static const char *take_jaas_option(void *arg, const char *name, const char *value)
{
    if (strcmp(name, STELE_PASSWORD_SETTING) == 0)
        return take_password(arg, value);
    return ends_with(name, ".secret") || set_property(arg, name, value) == STELE_OK ? NULL : "out of memory";
}

static enum stele_err take_secret(struct loading *loading, const char *name, const char *value)
{
    const char *problem = strcmp(name, STELE_PASSWORD_SETTING) == 0 ? take_password(loading, value)
                                                                    : stele_jaas_read(value, take_jaas_option, loading);
    return problem != NULL ? refuse(loading, problem) : STELE_OK;
}

static enum stele_err take_property(struct loading *loading, const struct stele_property *property)
{
    int count = 0;
    const struct stele_setting_row *rows = stele_client__setting_rows(&count);
    const char *name = property->name;
    if (property->fault != NULL)
        return refuse(loading, property->fault);
    if (strcmp(name, "bootstrap.servers") == 0 || strcmp(name, "metadata.broker.list") == 0) {
        (void)snprintf(loading->file->bootstrap, sizeof(loading->file->bootstrap), "%s", property->value);
        return STELE_OK;
    }
    const struct stele_foreign_property *foreign = stele_foreign_property_find(name, property->value);
    if (foreign != NULL && foreign->use == STELE_FOREIGN_REFUSED)
        return refuse(loading, foreign->text);
    if (foreign != NULL && foreign->use == STELE_FOREIGN_PEM)
        return take_pem(loading, foreign->text, property->value);
    if (foreign != NULL || (strncmp(name, "ssl.", 4) != 0 && strncmp(name, "sasl.", 5) != 0 &&
                            strncmp(name, "security.", strlen("security.")) != 0))
        return STELE_OK;
    if (property->drops_a_backslash)
        return refuse(loading, "a backslash before a letter or digit would be dropped: double it to keep it");
    if (strcmp(name, "sasl.jaas.config") == 0 || strcmp(name, STELE_PASSWORD_SETTING) == 0)
        return take_secret(loading, name, property->value);
    const struct stele_setting_row *row = stele_settings_find(rows, count, name, false, NULL);
    return row != NULL ? set_property(loading, row->name, property->value)
                       : refuse(loading, "not a client property; stele -X list shows them");
}

static enum stele_err take_token(struct loading *loading)
{
    struct client_file *file = loading->file;
    const char *path = stele_client__token_file(loading->settings);
    const char *extensions = stele_settings_text(loading->settings, "sasl.oauthbearer.extensions");
    if (strstr(stele_settings_text(loading->settings, "security.protocol"), "sasl") == NULL)
        return refuse(loading, "sasl.mechanism is OAUTHBEARER: set security.protocol to SASL_SSL");
    if (path[0] == 0)
        return refuse(loading, "a mirror does not contact a token endpoint: set sasl.oauthbearer.token.file, and keep "
                               "a current token in that file on every node");
    if (stele_bearer_extensions_problem(extensions) != NULL)
        return refuse(loading, stele_bearer_extensions_problem(extensions));
    memcpy(file->extensions, extensions, strlen(extensions) + 1);
    file->config.credentials = (struct stele_credentials){.mechanism = STELE_SASL_OAUTHBEARER};
    file->config.token = file->token;
    file->config.extensions = file->extensions;
    return stele_token_read_file(path, file->token, &loading->error);
}

static enum stele_err take_credentials(struct loading *loading)
{
    struct stele_credentials *credentials = &loading->file->config.credentials;
    const char *user = stele_settings_text(loading->settings, "sasl.username");
    const char *path = stele_settings_text(loading->settings, "sasl.password.file");
    const enum stele_sasl_mechanism mechanism =
        stele_sasl_mechanism_of(stele_settings_text(loading->settings, "sasl.mechanism"));
    if (mechanism == STELE_SASL_OAUTHBEARER)
        return take_token(loading);
    if (user[0] == 0 && stele_settings_text(loading->settings, "sasl.oauthbearer.token.file")[0] != 0)
        return refuse(loading, "a token file needs sasl.mechanism=OAUTHBEARER");
    if (strstr(stele_settings_text(loading->settings, "security.protocol"), "sasl") == NULL)
        return user[0] == 0 && credentials->password[0] == 0 && path[0] == 0
                   ? STELE_OK
                   : refuse(loading, "a SASL user or password is set: set security.protocol to SASL_SSL or "
                                     "SASL_PLAINTEXT");
    if (stele_user_problem(user) != NULL || (credentials->password[0] != 0) == (path[0] != 0))
        return refuse(loading, "SASL needs sasl.jaas.config, or sasl.username with one of sasl.password and "
                               "sasl.password.file");
    credentials->mechanism = mechanism;
    stele_wipe(credentials->user, sizeof(credentials->user));
    memcpy(credentials->user, user, strlen(user));
    return path[0] != 0 ? stele_password_read_file(path, credentials->password, &loading->error) : STELE_OK;
}

/* `out_line` stays 0 unless the error is in one line. */
static enum stele_err read_file(struct loading *loading, const char *path, int *out_line)
{
    struct stele_properties reader;
    enum stele_err err = read_text(loading, path);
    if (err != STELE_OK)
        return err;
    stele_properties_init(&reader, loading->file->text, loading->file->text_bytes);
    while (stele_properties_next(&reader, &loading->property)) {
        err = take_property(loading, &loading->property);
        if (err != STELE_OK) {
            *out_line = loading->property.line;
            return err;
        }
    }
    loading->file->config.bootstrap = loading->file->bootstrap;
    if (loading->file->bootstrap[0] == 0)
        return refuse(loading, "it must set bootstrap.servers to the source's addresses, the only ones for which a "
                               "mirror may use it");
    if (stele_address_list_names_tls(loading->file->bootstrap) &&
        strstr(stele_settings_text(loading->settings, "security.protocol"), "ssl") == NULL)
        return refuse(loading, "bootstrap.servers names a TLS listener: set security.protocol to SSL or SASL_SSL");
    return take_credentials(loading);
}

/* A reference to the file in use that equals `file`. If there is none, `file` is added if `adds`, or NULL returned. */
static struct client_file *share(struct stele_mirror_files *files, struct client_file *file, bool adds)
{
    struct client_file *found = NULL;
    pthread_mutex_lock(&files->lock);
    for (struct stele_list *at = files->all.next; at != &files->all && found == NULL; at = at->next) {
        struct client_file *other = STELE_CONTAINER_OF(at, struct client_file, link);
        if (other->text_bytes == file->text_bytes && memcmp(other->text, file->text, file->text_bytes) == 0 &&
            strcmp(other->config.credentials.password, file->config.credentials.password) == 0 &&
            strcmp(other->token, file->token) == 0)
            found = other;
    }
    if (found == NULL && adds) {
        found = file;
        stele_list_push(&files->all, &file->link);
    }
    if (found != NULL)
        found->refs++;
    pthread_mutex_unlock(&files->lock);
    return found;
}

static enum stele_err open_file(struct loading *loading, const char *path, struct client_file **out_file, int *out_line)
{
    const struct stele_mirror_clients *clients = loading->clients;
    struct client_file *file = loading->file;
    enum stele_err err = read_file(loading, path, out_line);
    if (err != STELE_OK)
        return err;
    *out_file = share(clients->files, file, false);
    if (*out_file != NULL) {
        if ((*out_file)->tls != NULL) /* here, so that the shard finds the certificates unchanged */
            (void)stele_tls_reload((*out_file)->tls, NULL);
        return STELE_OK;
    }
    err = stele_tls_for_client(clients->mem, loading->settings, &file->tls, &loading->error);
    file->config.has_tls = file->tls != NULL;
    if (err == STELE_OK)
        *out_file = share(clients->files, file, true);
    return err;
}

/* Like a profile, a file can be named without its extension. */
static void add_extension(char path[PATH_MAX])
{
    const size_t bytes = strlen(path);
    if (access(path, F_OK) == 0)
        return;
    (void)snprintf(path + bytes, PATH_MAX - bytes, ".properties");
    if (access(path, F_OK) != 0)
        path[bytes] = 0;
}

static enum stele_err load(const struct stele_source_host *host, const char *name,
                           struct stele_source_config **out_config, struct stele_error *error)
{
    const struct stele_mirror_clients *clients = clients_of(host);
    struct loading loading = {.clients = clients,
                              .file = stele_mem_alloc(clients->mem, STELE_MEM_MIRRORS, sizeof(*loading.file)),
                              .settings = stele_client__settings_new(clients->mem),
                              .error.text = "out of memory"};
    struct client_file *file = NULL;
    char path[PATH_MAX], place[16] = "";
    int line = 0;
    (void)snprintf(path, sizeof(path), "%s/%s", clients->directory, name);
    add_extension(path);
    const enum stele_err err =
        loading.file != NULL && loading.settings != NULL ? open_file(&loading, path, &file, &line) : STELE_NO_MEMORY;
    if (line > 0)
        (void)snprintf(place, sizeof(place), ":%d", line);
    if (err != STELE_OK)
        (void)stele_error_set(error, err, "cannot use %.150s%s: %.320s", path, place, loading.error.text);
    else
        *out_config = &file->config;
    if (loading.file != NULL && loading.file != file)
        free_file(clients->mem, loading.file);
    stele_settings_free(loading.settings);
    stele_wipe(&loading, sizeof(loading));
    return err;
}

static void unload(const struct stele_source_host *host, struct stele_source_config *config)
{
    const struct stele_mirror_clients *clients = clients_of(host);
    struct client_file *file = STELE_CONTAINER_OF(config, struct client_file, config);
    pthread_mutex_lock(&clients->files->lock);
    const bool is_last = --file->refs == 0;
    if (is_last)
        stele_list_remove(&file->link);
    pthread_mutex_unlock(&clients->files->lock);
    if (is_last)
        free_file(clients->mem, file);
}

static enum stele_err connect_to(struct stele_net *net, const struct stele_source_config *config, const char *address,
                                 const struct stele_conn_handler *handler, void *arg, struct stele_conn **out_conn)
{
    const struct client_file *file = (const struct client_file *)config;
    return stele_tcp_connect_using(net, file != NULL ? file->tls : NULL, address, handler, arg, out_conn);
}

enum stele_err stele_mirror_clients_init(struct stele_mirror_clients *clients, struct stele_mem *mem,
                                         const char *directory)
{
    *clients = (struct stele_mirror_clients){.host = {.load = load, .unload = unload, .connect = connect_to},
                                             .mem = mem,
                                             .directory = directory,
                                             .files = stele_mem_alloc(mem, STELE_MEM_MIRRORS, sizeof(*clients->files))};
    if (clients->files == NULL)
        return STELE_NO_MEMORY;
    pthread_mutex_init(&clients->files->lock, NULL);
    stele_list_init(&clients->files->all);
    return STELE_OK;
}

void stele_mirror_clients_deinit(struct stele_mirror_clients *clients)
{
    if (clients->files == NULL)
        return;
    pthread_mutex_destroy(&clients->files->lock);
    stele_mem_free(clients->mem, clients->files);
    clients->files = NULL;
}
