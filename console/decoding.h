/* Decodes the records of one request, if the node has a schema registry. */
#ifndef STELE_CONSOLE_DECODING_H
#define STELE_CONSOLE_DECODING_H

#include "console/api.h"
#include "schema/record_decoder.h"

/** End it with stele_record_decoder_deinit. */
void stele_console_decoder_init(struct stele_record_decoder *decoder, const struct stele_console_request *request,
                                const char *topic);
/** Returns `decoder`, or NULL if there is no registry or the record names no schema. May wait for the registry. */
const struct stele_record_decoder *stele_console_decode(struct stele_record_decoder *decoder,
                                                        const struct stele_record_view *record);

#endif
