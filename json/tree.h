/* A JSON document as a tree. A failed allocation sets is_short, and later calls ignore the missing parts. */
#ifndef STELE_JSON_TREE_H
#define STELE_JSON_TREE_H

#include <cjson/cJSON.h>
#include <stdbool.h>
#include <stdint.h>

struct stele_document {
    cJSON *root;   /* an object */
    bool is_short; /* memory ran out: something is missing */
};

void stele_document_init(struct stele_document *document);
void stele_document_deinit(struct stele_document *document);
/* What goes into an object; `to` may be NULL when memory ran out. */
void stele_document_number(struct stele_document *document, cJSON *to, const char *key, int64_t number);
/** null when it is negative: not known. */
void stele_document_known(struct stele_document *document, cJSON *to, const char *key, int64_t number);
void stele_document_real(struct stele_document *document, cJSON *to, const char *key, double number);
/** NULL becomes null. What is no UTF-8 gets the replacement character. */
void stele_document_text(struct stele_document *document, cJSON *to, const char *key, const char *text);
void stele_document_flag(struct stele_document *document, cJSON *to, const char *key, bool is_set);
void stele_document_numbers(struct stele_document *document, cJSON *to, const char *key, const int32_t *numbers,
                            size_t count);
cJSON *stele_document_object(struct stele_document *document, cJSON *to, const char *key);
cJSON *stele_document_list(struct stele_document *document, cJSON *to, const char *key);
/** An object at the end of a list. */
cJSON *stele_document_row(struct stele_document *document, cJSON *list);
/** A whole number that was put there; `otherwise` when there is none. */
int64_t stele_document_get(const cJSON *object, const char *key, int64_t otherwise);

/** JSON text with every control character in its strings escaped, for cJSON_free. NULL: out of memory. */
char *stele_json_print(const cJSON *item, bool is_indented);

#endif
