/* A count with its noun, for messages. */
#ifndef STELE_BASE_PLURAL_H
#define STELE_BASE_PLURAL_H

/** The two arguments for a format such as "%lld object%s". It evaluates `count` twice. */
#define STELE_COUNTED(count) STELE_COUNTED_AS(count, "", "s")
/** The same with other endings, such as " is" and "s are". */
#define STELE_COUNTED_AS(count, one, several) (long long)(count), ((count) == 1 ? (one) : (several))

#endif
