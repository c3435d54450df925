/* Chooses the data directory in the image for Kafka's users (docs/kafka-image.md). */
#include "base/guard.h"
#include "host/config/config.h"
#include "host/disk/dir_list.h"

#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* The image's volume, the two defaults of apache/kafka and of release 0.5, and the directories of bitnami/kafka and
 * wurstmeister/kafka. */
enum { VOLUME, WITH_SETTINGS, WITHOUT_SETTINGS, BITNAMI, WURSTMEISTER, PLACES };
static const char *const place_names[PLACES] = {"/var/lib/kafka/data", "/tmp/kafka-logs", "/tmp/kraft-combined-logs",
                                                "/bitnami/kafka/data", "/kafka/kafka-logs"};

struct places {
    struct stele_node_config *config;
    char paths[PLACES][256];
    char tmp[256], above_volume[256], above_wurstmeister[256];
};

/* One volume may be mounted in two places. */
static bool is_same_dir(const char *path, const char *other)
{
    struct stat a, b;
    return stat(path, &a) == 0 && stat(other, &b) == 0 && a.st_dev == b.st_dev && a.st_ino == b.st_ino;
}

static bool is_mount_point(const char *path)
{
    char parent[PATH_MAX];
    struct statx own, above;
    (void)snprintf(parent, sizeof(parent), "%s/..", path);
    if (statx(AT_FDCWD, path, 0, STATX_TYPE, &own) != 0 || statx(AT_FDCWD, parent, 0, STATX_TYPE, &above) != 0)
        return false;
    return (own.stx_attributes & STATX_ATTR_MOUNT_ROOT) != 0 || /* since Linux 5.8 */
           own.stx_dev_major != above.stx_dev_major || own.stx_dev_minor != above.stx_dev_minor;
}

/* A mount on /tmp does not count, because containers with a read-only root have one for scratch files. */
static bool is_on_volume(const struct places *places, const char *dir)
{
    char path[PATH_MAX];
    (void)snprintf(path, sizeof(path), "%s", dir);
    for (char *end = path + strlen(path); end != NULL && end > path; end = strrchr(path, '/')) {
        *end = 0;
        if (strcmp(path, places->tmp) != 0 && is_mount_point(path))
            return true;
    }
    return false;
}

static bool is_empty_and_writable(const char *path)
{
    DIR *dir = access(path, W_OK) == 0 ? opendir(path) : NULL;
    bool is_empty = true;
    if (dir == NULL)
        return false;
    for (const struct dirent *entry; is_empty && (entry = readdir(dir)) != NULL;)
        is_empty = entry->d_name[0] == '.' || strcmp(entry->d_name, "lost+found") == 0;
    (void)closedir(dir);
    return is_empty;
}

/* -1: none. Release 0.5 served `former_default` whatever the other places held, so data there wins. Otherwise data in
 * two places is an error. */
static int place_with_data(const struct places *places, int former_default)
{
    const bool is_settled = stele_config__holds_data(places->paths[former_default]);
    int found = is_settled ? former_default : -1;
    for (int place = 0; place < PLACES; place++) {
        const char *path = places->paths[place];
        if (!stele_config__holds_data(path))
            continue;
        if (found < 0)
            found = place;
        else if (STELE_GUARD(485) && !is_same_dir(path, places->paths[found]))
            stele_config_report(places->config, is_settled ? STELE_LEVEL_WARN : STELE_LEVEL_ERROR, NULL,
                                "both %s and %s hold a node's data%s: set KAFKA_LOG_DIRS to the one to use",
                                places->paths[found], path, is_settled ? ", and only the first is served" : "");
    }
    return found;
}

/* Docker always mounts something on the image's volume, so a mount in another place shows what the user meant. */
static int place_for_new_node(const struct places *places, int former_default)
{
    struct stat status;
    if (is_on_volume(places, places->paths[former_default]))
        return former_default;
    for (int place = VOLUME + 1; place < WURSTMEISTER; place++) {
        if (is_on_volume(places, places->paths[place]))
            return place;
    }
    if (is_on_volume(places, places->paths[WURSTMEISTER])) {
        if (is_empty_and_writable(places->above_wurstmeister)) /* users of other images mount scripts there */
            return WURSTMEISTER;
        stele_config_report(places->config, STELE_LEVEL_WARN, NULL,
                            "the volume on %s is not used, because it has other files or user %d cannot write to it: "
                            "to store the data there, set KAFKA_LOG_DIRS=%s",
                            places->above_wurstmeister, (int)getuid(), places->paths[WURSTMEISTER]);
    }
    return stat(places->paths[VOLUME], &status) == 0 ? VOLUME : former_default; /* outside the image there is none */
}

static void warn_of_unused_data(const struct places *places)
{
    for (int place = 0; place < PLACES; place++) {
        const char *at = stele_settings_text(places->config->settings, "log.dirs");
        char path[PATH_MAX];
        bool is_used = false;
        while (!is_used && stele_dir_list_next(&at, path))
            is_used = is_same_dir(path, places->paths[place]);
        if (!is_used && stele_config__holds_data(places->paths[place]))
            stele_config_report(places->config, STELE_LEVEL_WARN, stele_config__origin(places->config, "log.dirs"),
                                "%s holds a node's data, which is not served because log.dirs does not name it",
                                places->paths[place]);
    }
}

/* In a container, the image's volume is always a mount, and hides that part of a volume on its parent. */
static void warn_of_dirs_without_volume(const struct places *places, const char *dirs, const char *origin)
{
    char path[PATH_MAX];
    while (is_mount_point(places->paths[VOLUME]) && stele_dir_list_next(&dirs, path)) {
        if (!is_on_volume(places, path))
            stele_config_report(places->config, STELE_LEVEL_WARN, origin,
                                "%.300s is not on a volume, so a new container may start without its data: to keep "
                                "the data, mount a volume there",
                                path);
        else if (is_same_dir(path, places->paths[VOLUME]) && is_mount_point(places->above_volume))
            stele_config_report(places->config, STELE_LEVEL_WARN, origin,
                                "the volume on %s does not hold %.300s, which is a mount of its own: to keep the "
                                "data, mount a volume exactly there",
                                places->above_volume, path);
    }
}

void stele_config__choose_image_dir(struct stele_node_config *config, bool has_settings)
{
    const char *root = config->image_root != NULL ? config->image_root : "";
    struct places places = {.config = config};
    for (int place = 0; place < PLACES; place++)
        (void)snprintf(places.paths[place], sizeof(places.paths[place]), "%.200s%s", root, place_names[place]);
    (void)snprintf(places.tmp, sizeof(places.tmp), "%.200s/tmp", root);
    (void)snprintf(places.above_volume, sizeof(places.above_volume), "%.200s/var/lib/kafka", root);
    (void)snprintf(places.above_wurstmeister, sizeof(places.above_wurstmeister), "%.200s/kafka", root);
    if (stele_settings_is_set(config->settings, "log.dirs")) {
        warn_of_unused_data(&places);
        warn_of_dirs_without_volume(&places, stele_settings_text(config->settings, "log.dirs"),
                                    stele_config__origin(config, "log.dirs"));
        return;
    }
    const int former_default = has_settings ? WITH_SETTINGS : WITHOUT_SETTINGS;
    int place = STELE_GUARD(486) ? place_with_data(&places, former_default) : -1;
    if (place > VOLUME && !is_on_volume(&places, places.paths[place]))
        stele_config_report(config, STELE_LEVEL_WARN, NULL,
                            "using the data in %s, which is not a volume, so a new container may start without it: "
                            "stop the node and move the files to a volume on %s",
                            places.paths[place], places.paths[VOLUME]);
    if (place < 0)
        place = place_for_new_node(&places, former_default);
    if (place == VOLUME)
        warn_of_dirs_without_volume(&places, places.paths[VOLUME], NULL);
    stele_config_take(config, "log.dirs", places.paths[place], STELE_ORIGIN_OF_IMAGE);
}
