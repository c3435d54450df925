/* A directory as a bucket: a key is a file's path in it. It bypasses host/disk, because a mount that hangs must not
 * look like a log directory that does.
 *
 * Invariants
 *  1. The directory itself is never created, and each call opens it again. So a missing mount is an error.
 *  2. An upload is written and synced in the folder .uploads, below the key's first name, and then moved into place.
 *  3. A deletion removes the folders that it leaves empty, so an upload may have to create its folders again. */
#include "base/check.h"
#include "host/remote/bucket_backend.h"
#include "host/system/clock.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum { PATH_BYTES = STELE_BUCKET_KEY_BYTES + 32, PLACE_TRIES = 8, ABANDONED_SECONDS = 24 * 3600 };

struct directory {
    struct stele_bucket_backend backend;
    const char *path;
};

/* The functions that return int return 0 or an errno value. */
struct access {
    struct stele_mem *mem;
    struct stele_bucket_call *call;
    struct stele_transfer_session *session;
    int root;
};

static int result_of(int returned)
{
    return returned == 0 ? 0 : errno;
}

static DIR *open_folder(int root, const char *path)
{
    const int fd = openat(root, path[0] != '\0' ? path : ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *folder = fd >= 0 ? fdopendir(fd) : NULL;
    if (fd >= 0 && folder == NULL) {
        (void)close(fd);
        errno = ENOMEM;
    }
    return folder;
}

/* PUT. */

static int create_folder(int root, const char *path)
{
    return mkdirat(root, path, 0750) == 0 || errno == EEXIST ? 0 : errno;
}

static int descriptor_of(DIR *folder)
{
    const int fd = dirfd(folder);
    STELE_ASSERT(fd >= 0);
    return fd;
}

static int sync_folder(int root, const char *path)
{
    DIR *folder = open_folder(root, path);
    if (folder == NULL)
        return errno;
    const int number = result_of(fsync(descriptor_of(folder)));
    (void)closedir(folder);
    return number == EINVAL ? 0 : number; /* some network file systems cannot sync a directory */
}

/* From the top down. */
static int each_folder_of(int root, const char *file, int (*act)(int root, const char *path))
{
    char path[PATH_BYTES];
    int number = 0;
    for (const char *slash = strchr(file, '/'); slash != NULL && number == 0; slash = strchr(slash + 1, '/')) {
        (void)snprintf(path, sizeof(path), "%.*s", (int)(slash - file), file);
        number = act(root, path);
    }
    return number;
}

/* Uploads that a crash left behind. */
static void delete_abandoned(int root, const char *path)
{
    DIR *folder = open_folder(root, path);
    if (folder == NULL)
        return;
    for (const struct dirent *entry; (entry = readdir(folder)) != NULL;) {
        struct stat file;
        if (entry->d_name[0] != '.' && fstatat(descriptor_of(folder), entry->d_name, &file, 0) == 0 &&
            file.st_mtime < stele_clock_wall_ms() / 1000 - ABANDONED_SECONDS)
            (void)unlinkat(descriptor_of(folder), entry->d_name, 0);
    }
    (void)closedir(folder);
}

struct output {
    int fd, number;
};

static bool write_all(void *arg, const uint8_t *bytes, size_t count)
{
    struct output *output = arg;
    for (size_t at = 0; at < count && output->number == 0;) {
        const ssize_t written = write(output->fd, bytes + at, count - at);
        if (written < 0)
            output->number = errno;
        else
            at += (size_t)written;
    }
    return output->number == 0;
}

static int write_file(const struct access *access, const char *path)
{
    struct output output = {.fd = openat(access->root, path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0640)};
    if (output.fd < 0)
        return errno;
    if (stele_bucket_put_scan(access->call, access->mem, access->session, write_all, &output))
        output.number = result_of(fsync(output.fd));
    (void)posix_fadvise(output.fd, 0, 0, POSIX_FADV_DONTNEED); /* the page cache is for the local logs */
    const int closed = result_of(close(output.fd));
    return output.number != 0 ? output.number : closed;
}

static int place(const struct access *access, const char *from)
{
    const int root = access->root;
    const char *key = access->call->key;
    int number = ENOENT;
    for (int i = 0; i < PLACE_TRIES && number == ENOENT; i++) {
        number = each_folder_of(root, key, create_folder);
        if (number == 0)
            number = result_of(access->call->put.only_if_absent ? linkat(root, from, root, key, 0)
                                                                : renameat(root, from, root, key));
    }
    if (number == 0)
        number = each_folder_of(root, key, sync_folder);
    return number == 0 ? sync_folder(root, "") : number;
}

static int put(const struct access *access)
{
    const char *key = access->call->key, *slash = strchr(key, '/');
    char path[PATH_BYTES];
    const int used = snprintf(path, sizeof(path), "%.*s.uploads/", slash != NULL ? (int)(slash + 1 - key) : 0, key);
    int number = each_folder_of(access->root, path, create_folder);
    if (number != 0)
        return number;
    delete_abandoned(access->root, path);
    (void)snprintf(path + used, sizeof(path) - (size_t)used, "%016" PRIx64, stele_clock_entropy());
    number = write_file(access, path);
    if (number == 0 && access->call->cause == STELE_BUCKET_OK)
        number = place(access, path);
    (void)unlinkat(access->root, path, 0);
    return number;
}

/* GET and DELETE. */

static int get(const struct access *access)
{
    struct stele_bucket_call *call = access->call;
    struct stat file;
    const int fd = openat(access->root, call->key, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0)
        return errno;
    int number = result_of(fstat(fd, &file));
    if (number == 0)
        call->get.object_bytes = file.st_size;
    while (number == 0 && call->get.got < call->get.count) {
        const ssize_t count = pread(fd, call->get.into + call->get.got,
                                    stele_min_size(call->get.count - call->get.got, STELE_TRANSFER_YIELD_BYTES),
                                    call->get.pos + (int64_t)call->get.got);
        if (count <= 0) {
            number = count < 0 ? errno : 0;
            break;
        }
        call->get.got += (size_t)count;
        if (call->get.got < call->get.count)
            (void)sched_yield();
    }
    (void)close(fd);
    return number;
}

static int delete_object(const struct access *access)
{
    char path[PATH_BYTES];
    (void)snprintf(path, sizeof(path), "%s", access->call->key);
    if (unlinkat(access->root, path, 0) != 0 && errno != ENOENT)
        return errno;
    for (char *slash; (slash = strrchr(path, '/')) != NULL;) {
        *slash = '\0';
        if (unlinkat(access->root, path, AT_REMOVEDIR) != 0 && errno != ENOENT)
            break;
    }
    return 0;
}

/* LIST. A folder's name ends in a slash, so that it sorts as its keys do. */

struct names {
    char **paths;
    size_t count, capacity;
};

static int add_name(struct stele_mem *mem, struct names *names, const char *path)
{
    if (names->count == names->capacity) {
        const size_t capacity = 2 * names->capacity + 16;
        char **paths = stele_mem_resize(mem, STELE_MEM_HOST, names->paths, capacity * sizeof(*paths));
        if (paths == NULL)
            return ENOMEM;
        *names = (struct names){.paths = paths, .count = names->count, .capacity = capacity};
    }
    names->paths[names->count] = stele_mem_string(mem, STELE_MEM_HOST, path);
    return names->paths[names->count++] != NULL ? 0 : ENOMEM;
}

static bool is_folder(DIR *folder, const struct dirent *entry)
{
    struct stat file;
    if (entry->d_type != DT_UNKNOWN && entry->d_type != DT_LNK)
        return entry->d_type == DT_DIR;
    return fstatat(descriptor_of(folder), entry->d_name, &file, 0) == 0 && S_ISDIR(file.st_mode);
}

/* Those that are, or may hold, valid keys above `after`. */
static int read_names(const struct access *access, const char *prefix, struct names *names)
{
    const char *after = access->call->list.after;
    DIR *folder = open_folder(access->root, prefix);
    if (folder == NULL)
        return errno == ENOENT || errno == ENOTDIR ? 0 : errno;
    int number = 0;
    while (number == 0) {
        char path[PATH_BYTES + sizeof(((struct dirent *)NULL)->d_name)];
        errno = 0;
        const struct dirent *entry = readdir(folder);
        if (entry == NULL) {
            number = errno == ENOENT ? 0 : errno;
            break;
        }
        const size_t used = (size_t)snprintf(path, sizeof(path), "%s%s", prefix, entry->d_name);
        if (!stele_bucket_key_is_valid(path))
            continue;
        const bool has_keys = is_folder(folder, entry);
        if (has_keys)
            memcpy(path + used, "/", 2);
        if (has_keys ? strncmp(path, after, used + 1) >= 0 : strcmp(path, after) > 0)
            number = add_name(access->mem, names, path);
    }
    (void)closedir(folder);
    return number;
}

static int compare_paths(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

static int add_entry(const struct access *access, const char *key)
{
    struct stele_bucket_call *call = access->call;
    struct stat file;
    if (fstatat(access->root, key, &file, 0) != 0)
        return errno == ENOENT ? 0 : errno;
    call->list.has_more = call->list.count == call->list.capacity;
    if (call->list.has_more)
        return 0;
    struct stele_bucket_entry *entry = &call->list.entries[call->list.count++];
    *entry = (struct stele_bucket_entry){
        .bytes = file.st_size, .modified_ms = (int64_t)file.st_mtim.tv_sec * 1000 + file.st_mtim.tv_nsec / 1000000};
    memcpy(entry->key, key, strlen(key));
    return 0;
}

/* NOLINTNEXTLINE(misc-no-recursion): the length of a key bounds the depth */
static int list(const struct access *access, const char *prefix)
{
    struct names names = {.paths = NULL};
    int number = access->session->is_cancelled ? ECANCELED : read_names(access, prefix, &names);
    if (number == 0 && names.count > 0)
        qsort(names.paths, names.count, sizeof(*names.paths), compare_paths);
    for (size_t i = 0; i < names.count; i++) {
        const char *path = names.paths[i];
        if (number == 0 && !access->call->list.has_more)
            number = strchr(path, '\0')[-1] == '/' ? list(access, path) : add_entry(access, path);
        stele_mem_free(access->mem, names.paths[i]);
    }
    stele_mem_free(access->mem, names.paths);
    return number;
}

/* Calls. */

static enum stele_bucket_cause cause_of(const struct stele_bucket_call *call, int number)
{
    if (number == ECANCELED)
        return STELE_BUCKET_CANCELLED;
    if (number == ENOSPC || number == EDQUOT || number == EFBIG)
        return STELE_BUCKET_FULL;
    if (number == EACCES || number == EPERM || number == EROFS)
        return STELE_BUCKET_DENIED;
    if (number == ENOMEM || number == EMFILE || number == ENFILE)
        return STELE_BUCKET_LOCAL;
    if (number == EEXIST && call->op == STELE_BUCKET_PUT && call->put.only_if_absent)
        return STELE_BUCKET_EXISTS;
    if ((number == ENOENT || number == ENOTDIR) && call->op == STELE_BUCKET_GET)
        return STELE_BUCKET_NO_OBJECT;
    return STELE_BUCKET_UNREACHABLE;
}

static void run(struct stele_bucket_backend *backend, struct stele_bucket_call *call,
                struct stele_transfer_session *session)
{
    static const char *const verbs[] = {[STELE_BUCKET_PUT] = "write",
                                        [STELE_BUCKET_GET] = "read",
                                        [STELE_BUCKET_LIST] = "list",
                                        [STELE_BUCKET_DELETE] = "delete"};
    const char *path = STELE_CONTAINER_OF(backend, struct directory, backend)->path;
    const struct access access = {
        .mem = backend->mem, .call = call, .session = session, .root = open(path, O_PATH | O_DIRECTORY | O_CLOEXEC)};
    int number = access.root < 0 ? errno : 0;
    if (number == ENOENT || number == ENOTDIR) {
        (void)stele_bucket_fail(call, STELE_BUCKET_NO_BUCKET, "the directory %.250s does not exist; create or mount it",
                                path);
        return;
    }
    if (number == 0) {
        number = call->op == STELE_BUCKET_PUT    ? put(&access)
                 : call->op == STELE_BUCKET_GET  ? get(&access)
                 : call->op == STELE_BUCKET_LIST ? list(&access, call->key)
                                                 : delete_object(&access);
        (void)close(access.root);
    }
    if (number != 0 && call->cause == STELE_BUCKET_OK)
        (void)stele_bucket_fail(call, cause_of(call, number), "cannot %s %.150s/%s: %s", verbs[call->op], path,
                                call->key, strerror(number));
}

enum stele_err stele_directory_backend_new(struct stele_mem *mem, const char *url,
                                           struct stele_bucket_backend **out_backend)
{
    struct directory *directory = stele_mem_alloc(mem, STELE_MEM_HOST, sizeof(*directory));
    if (directory == NULL)
        return STELE_NO_MEMORY;
    *directory = (struct directory){.backend = {.run = run, .mem = mem}, .path = url + strlen("file://")};
    *out_backend = &directory->backend;
    return STELE_OK;
}
