#include "coordinator/share/letter_fault.h"

#include <stdio.h>
#include <string.h>

#define SAY(...) ((void)snprintf(out, STELE_LETTER_TEXT_BYTES, __VA_ARGS__), out)

const char *stele_letter_fault_text(enum stele_letter_fault fault, enum stele_err err, const char *topic,
                                    char out[STELE_LETTER_TEXT_BYTES])
{
    switch (fault) {
    case STELE_LETTER_BAD_NAME:
        return "errors.deadletterqueue.topic.name must start with errors.deadletterqueue.topic.name.prefix and not "
               "with '__'";
    case STELE_LETTER_NO_TOPIC:
        return SAY("topic %.120s does not exist; create it with errors.deadletterqueue.group.enable=true", topic);
    case STELE_LETTER_NOT_ENABLED:
        return SAY("topic %.120s takes no dead letters; set errors.deadletterqueue.group.enable=true on it", topic);
    case STELE_LETTER_OWN_TOPIC:
        return SAY("the group reads its own dead letter topic %.120s; give it another one", topic);
    case STELE_LETTER_NO_BUCKET:
        return "cannot read the records from the bucket; for the cause, run: stele doctor";
    case STELE_LETTER_NOT_BUILT:
        return SAY("cannot read the record or build its letter: %.200s", stele_err_text(err));
    case STELE_LETTER_NOT_WRITTEN:
        return SAY("cannot produce to topic %.100s: %.120s", topic, stele_err_text(err));
    case STELE_LETTER_NO_CODE:
        break;
    }
    return STELE_LETTER_FAULT_TEXT;
}

void stele_letter_fault_explain(struct stele_share_progress *window, struct stele_arena *arena)
{
    char buffer[STELE_LETTER_TEXT_BYTES];
    if (window->letter_fault == STELE_LETTER_NO_CODE || window->letter_topic == NULL)
        return;
    const char *text = stele_letter_fault_text((enum stele_letter_fault)window->letter_fault,
                                               (enum stele_err)window->letter_code, window->letter_topic, buffer);
    text = stele_arena_string(arena, text, strlen(text));
    if (text != NULL)
        window->message = text;
}

void stele_letter_fault_hide(struct stele_share_progress *window)
{
    window->message = window->message[0] != 0 ? STELE_LETTER_FAULT_TEXT : "";
    window->letter_fault = STELE_LETTER_NO_CODE;
    window->letter_code = STELE_OK;
    window->letter_topic = NULL;
}
