#include "cli/common/dead_letters.h"

#include "cli/common/format.h"

#include <string.h>

bool stele_dead_letters_are_stuck(struct stele_client *client, const char *topic)
{
    return stele_letters_are_refused(stele_verdict_of_letter_topic(client, topic, false));
}

void stele_dead_letters_warn(struct stele_client *client, const char *group_id, const char *const *sources)
{
    char topic[STELE_LETTER_TOPIC_BYTES];
    if (!stele_verdict_letter_topic(client, group_id, topic))
        return;
    while (*sources != NULL && strcmp(*sources, topic) != 0)
        sources++;
    const char *problem =
        stele_letters_words_of(stele_verdict_of_letter_topic(client, topic, *sources != NULL))->problem;
    if (problem != NULL)
        stele_format_line(stderr,
                          "warning: the dead letter topic %s %s. Until then a failed record stays unfinished, and its "
                          "partition stops when the window is full.",
                          topic, problem);
}
