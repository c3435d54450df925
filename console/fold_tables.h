/* The Unicode data of fold.c. The build generates it with fold_tables.py. */
#ifndef STELE_CONSOLE_FOLD_TABLES_H
#define STELE_CONSOLE_FOLD_TABLES_H

#include <stddef.h>
#include <stdint.h>

/** A character outside ASCII that case folding changes. */
struct stele_case_fold {
    uint32_t point;
    char folded[8]; /* UTF-8, terminated */
};

/** A folded character and a combining mark that have a single code point. */
struct stele_composition {
    uint32_t base, mark, point;
};

extern const struct stele_case_fold stele_case_folds[]; /* sorted by point */
extern const size_t stele_case_fold_count;
extern const struct stele_composition stele_compositions[]; /* sorted by base, then mark */
extern const size_t stele_composition_count;

#endif
