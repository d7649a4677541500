/*
 * Sends a reading to the Lattice shim, and fails unless it is stored on disk.
 *
 *   cc -o reading reading.c
 *   ./reading /run/lattice/readings.sock soil_moisture 41.5
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

int main(int argc, char **argv) {
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    if (argc != 4 || strlen(argv[1]) >= sizeof address.sun_path) {
        fprintf(stderr, "usage: %s SOCKET METRIC NUMBER\n", argv[0]);
        return 2;
    }
    strcpy(address.sun_path, argv[1]);
    int shim = socket(AF_UNIX, SOCK_STREAM, 0);
    if (shim < 0 || connect(shim, (struct sockaddr *)&address, sizeof address) != 0) {
        perror(argv[1]);
        return 1;
    }
    /* One JSON object per line. */
    if (dprintf(shim, "{\"%s\":%g}\n", argv[2], atof(argv[3])) < 0) {
        perror("write");
        return 1;
    }
    /* One response per line, in order: "ok" or "error CODE reason". */
    FILE *answers = fdopen(shim, "r");
    char answer[512];
    if (answers == NULL || fgets(answer, sizeof answer, answers) == NULL) {
        fputs("the shim has gone; send it again\n", stderr);
        return 1;
    }
    fclose(answers);
    if (strcmp(answer, "ok\n") == 0) return 0;
    fputs(answer, stderr);
    return 1;
}
