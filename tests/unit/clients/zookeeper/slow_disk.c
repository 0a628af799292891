/* Preloaded into a server, this delays each fdatasync by the milliseconds in the file $SLOW_DISK_DIR/PID. */
#define _GNU_SOURCE
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

int fdatasync(int fd) {
    char path[4096];
    snprintf(path, sizeof path, "%s/%d", getenv("SLOW_DISK_DIR"), getpid());

    FILE *file = fopen(path, "r");
    if (file != NULL) {
        unsigned milliseconds;
        if (fscanf(file, "%u", &milliseconds) == 1) {
            usleep(milliseconds * 1000);
        }
        fclose(file);
    }
    return syscall(SYS_fdatasync, fd);
}
