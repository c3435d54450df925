/* Phrases in the message of a MirrorPartition whose cause is in the mirror's own cluster. The doctor looks for them,
 * also in the messages of older releases, so they never change. */
#ifndef STELE_PROTO_MIRROR_TEXT_H
#define STELE_PROTO_MIRROR_TEXT_H

#define STELE_MIRROR_TEXT_RESUMES "the copy resumes"
#define STELE_MIRROR_TEXT_NOT_STORED "the records cannot be stored"

#endif
