/* How a response withholds a name. */
#ifndef STELE_PROTO_HIDDEN_H
#define STELE_PROTO_HIDDEN_H

/** Stands for a name or a pattern that the user may not see. */
#define STELE_HIDDEN_NAME "(hidden)"

#endif
