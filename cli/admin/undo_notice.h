/* Tells someone who deletes topics what the backup's history keeps of them. It never fails the deletion. */
#ifndef STELE_CLI_ADMIN_UNDO_NOTICE_H
#define STELE_CLI_ADMIN_UNDO_NOTICE_H

#include "cli/common/document.h"
#include "client/admin/topic_deletion.h"

struct stele_undo_notice {
    struct stele_client *client;             /* with a short timeout */
    struct stele_backup_description *backup; /* NULL: there is no history, or it could not be described */
    bool is_listed, is_in_backup;            /* of the topic that was last looked at, like the next */
    int64_t unsaved_offsets;                 /* -1: not known */
    struct stele_deletion_note note;         /* of its deletion; the caller sets it */
};

void stele_undo_notice_init(struct stele_undo_notice *notice, const struct stele_cli *cli);
/** Before the topic is deleted, for a node that sends no figure in its note. */
void stele_undo_notice_look(struct stele_undo_notice *notice, const char *topic);
/** After it was deleted: writes to standard error, and adds to the topic's `row`. */
void stele_undo_notice_tell(struct stele_undo_notice *notice, const struct stele_cli *cli, const char *topic,
                            struct stele_document *document, cJSON *row);
void stele_undo_notice_deinit(struct stele_undo_notice *notice);

#endif
