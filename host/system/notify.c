#include "host/system/notify.h"

#include "host/system/log_line.h"

#include <errno.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/un.h>
#include <unistd.h>

/* Returns 0 or an errno. */
static int send_state(const char *path, const char *state)
{
    const struct timeval patience = {.tv_sec = 5};
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    const size_t length = strlen(path);
    if ((path[0] != '/' && path[0] != '@') || length >= sizeof(address.sun_path))
        return EINVAL;
    memcpy(address.sun_path, path, length + 1);
    if (path[0] == '@') /* the abstract namespace */
        address.sun_path[0] = 0;
    const int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return errno;
    const bool is_sent = setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof(patience)) == 0 &&
                         sendto(fd, state, strlen(state), MSG_NOSIGNAL, (const struct sockaddr *)&address,
                                (socklen_t)(offsetof(struct sockaddr_un, sun_path) + length)) >= 0;
    const int number = is_sent ? 0 : errno;
    close(fd);
    return number;
}

void stele_notify(const char *state)
{
    const char *path = getenv("NOTIFY_SOCKET");
    const int number = path != NULL && path[0] != 0 ? send_state(path, state) : 0;
    if (number == 0)
        return;
    char text[200];
    (void)snprintf(text, sizeof(text), "cannot notify the service manager at NOTIFY_SOCKET: %s", strerror(number));
    stele_log_directly(STELE_LEVEL_ERROR, text);
}
