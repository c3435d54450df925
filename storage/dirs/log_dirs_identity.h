/* Whether the identity of the log directories needs its copies in the manifests again. */
#ifndef STELE_STORAGE_LOG_DIRS_IDENTITY_H
#define STELE_STORAGE_LOG_DIRS_IDENTITY_H

#include "storage/dirs/log_dirs.h"

/** True if the open found that a manifest was outdated, or had lost a copy. Until the next checkpoint round,
 * meta.properties may then be the only record of its directory's identity. Any thread. */
bool stele_log_dirs_found_bad_manifest(const struct stele_log_dirs *dirs);

#endif
