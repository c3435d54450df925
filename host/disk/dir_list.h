/* The list of directories in a value of log.dirs. */
#ifndef STELE_HOST_DISK_DIR_LIST_H
#define STELE_HOST_DISK_DIR_LIST_H

#include <limits.h>
#include <stdbool.h>

/** Splits the list as the node does, and moves *at behind the entry. False at the end. */
bool stele_dir_list_next(const char **at, char out_path[PATH_MAX]);

#endif
