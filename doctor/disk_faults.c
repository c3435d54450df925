/* The findings and fixes for the causes that nodes report of failed file operations (DiskFault in stele.proto). */
#include "doctor/rules.h"
#include "proto/disk_fault.h"

#include <string.h>

static bool is_one_of(const struct stele_disk_fault *fault, bool is_of_space)
{
    if (is_of_space)
        return fault->cause == STELE_DISK_NO_INODES || fault->cause == STELE_DISK_QUOTA ||
               fault->cause == STELE_DISK_FILE_LIMIT;
    return fault->cause == STELE_DISK_DENIED || fault->cause == STELE_DISK_READ_ONLY;
}

static const struct stele_disk_fault *find(const struct stele_disk_fault *faults, size_t count, bool is_of_space)
{
    for (size_t i = 0; i < count; i++) {
        if (is_one_of(&faults[i], is_of_space))
            return &faults[i];
    }
    return NULL;
}

const struct stele_disk_fault *stele_fault_of_space(const struct stele_node_directory *directory)
{
    return directory != NULL ? find(directory->faults, directory->fault_count, true) : NULL;
}

const struct stele_disk_fault *stele_fault_of_directory(const struct stele_node_directory *directory)
{
    return directory != NULL ? find(directory->faults, directory->fault_count, false) : NULL;
}

const struct stele_disk_fault *stele_fault_of_replica(const struct stele_survey_replica *replica)
{
    if (replica == NULL || !replica->health->is_offline)
        return NULL;
    const struct stele_node_directory *directory = stele_survey_directory(replica);
    if (replica->health->fault_count > 0)
        return find(replica->health->faults, replica->health->fault_count, false);
    return directory != NULL && directory->is_offline ? stele_fault_of_directory(directory) : NULL;
}

const char *stele_fault_cause(struct stele_survey *survey, const struct stele_disk_fault *fault)
{
    char text[STELE_DISK_FAULT_TEXT_BYTES];
    return stele_rule_text(survey, "%s", stele_disk_fault_text(fault, text));
}

static void fix_denial(struct stele_survey *survey, struct stele_finding *finding, int id, const char *dir,
                       const struct stele_disk_fault *fault)
{
    const char *word = stele_rule_argument(survey, dir);
    const char *text = stele_rule_text(survey, "On node %d, give user %lld access, then restart the node.", id,
                                       (long long)fault->user_id);
    if (fault->path[0] != 0 && strlen(fault->path) < strlen(dir)) /* a directory above it, which others may use too */
        stele_rule_fix(survey, finding, STELE_FIX_ON_NODE, text, "ls -ld %s", stele_rule_argument(survey, fault->path));
    else
        stele_rule_fix(survey, finding, STELE_FIX_ON_NODE, text, "chown -RH %lld %s && chmod -R u+rwX %s",
                       (long long)fault->user_id, word, word);
}

void stele_fault_fix(struct stele_survey *survey, struct stele_finding *finding, int32_t node_id,
                     const struct stele_node_directory *directory, const struct stele_disk_fault *fault)
{
    const int id = (int)node_id;
    const char *dir = directory != NULL ? directory->path : "LOG_DIR", *word = stele_rule_argument(survey, dir);
    if (fault->cause == STELE_DISK_DENIED)
        fix_denial(survey, finding, id, dir, fault);
    else if (fault->cause == STELE_DISK_READ_ONLY)
        stele_rule_fix(survey, finding, STELE_FIX_ON_NODE,
                       stele_rule_text(survey,
                                       "On node %d, mount it for writing, then restart the node. If the kernel made it "
                                       "read-only, check the disk first.",
                                       id),
                       "dmesg --level=err,warn");
    else if (fault->cause == STELE_DISK_NO_INODES)
        stele_rule_fix(
            survey, finding, STELE_FIX_ON_NODE,
            stele_rule_text(survey,
                            "Enlarge this file system of node %d, or have fewer files on it: delete records or other "
                            "programs' files, and raise segment.bytes and segment.ms. The node needs no restart.",
                            id),
            "df -i %s", word);
    else if (fault->cause == STELE_DISK_QUOTA)
        stele_rule_fix(
            survey, finding, STELE_FIX_ON_NODE,
            stele_rule_text(survey, "Raise the quota on node %d, or delete files. The node needs no restart.", id),
            "repquota -as");
    else
        stele_rule_fix(survey, finding, STELE_FIX_ON_NODE,
                       stele_rule_text(survey, "Raise the limit on node %d, or set segment.bytes below it.", id),
                       "prlimit --pid PID --fsize=unlimited");
}
