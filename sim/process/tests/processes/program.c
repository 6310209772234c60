// What a shell cannot do. The first argument picks the behaviour.
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <dirent.h>
#include <fcntl.h>
#include <netdb.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/ptrace.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

static void *count(void *letter) {
    for (int i = 0; i < 20; i++) write(1, letter, 1);
    return NULL;
}

static void *replace_program(void *unused) {
    execlp("echo", "echo", "replaced", NULL);
    return unused;
}

static void *print_ids(void *unused) {
    char line[32];
    syscall(SYS_write, 1, line, sprintf(line, "%ld ", syscall(SYS_gettid) - syscall(SYS_getpid)));
    return unused;
}

static void handle(int number) {
    write(1, "handled ", 8);
}

static void *read_first_letter(void *word) {
    read(0, word, 1);
    raise(SIGUSR1);
    return NULL;
}

static int prepare_and_wait(const char *program, char *word) {
    struct timespec before, after;
    char magic[4] = "";
    pthread_t reader;
    int file = open(program, O_RDONLY);
    read(file, magic, 1);
    signal(SIGUSR1, handle);
    sleep(2);
    clock_gettime(CLOCK_MONOTONIC, &before);
    pthread_create(&reader, NULL, read_first_letter, word);
    pthread_join(reader, NULL);
    clock_gettime(CLOCK_MONOTONIC, &after);
    read(file, magic, 3);
    return printf("%s %s %s\n", word, magic, after.tv_sec > before.tv_sec ? "later" : "earlier") < 0;
}

static void *compute(void *unused) {
    pthread_setname_np(pthread_self(), "spinner");
    // Only memory changes, and no register.
    for (long count = 0;;) __sync_fetch_and_add(&count, 256);
    return unused;
}

static void *set_later(void *flag) {
    sleep(1);
    *(volatile int *)flag = 1;
    return NULL;
}

static long now(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return time.tv_sec * 1000000000 + time.tv_nsec;
}

static struct sockaddr_in address_of(const char *host, const char *port) {
    return (struct sockaddr_in){AF_INET, htons(atoi(port)), {inet_addr(host)}};
}

// Sends a text, and prints the result of that call and the answer.
static int ask(struct sockaddr_in server, const char *text) {
    char answer[64] = "";
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    if (connect(fd, (struct sockaddr *)&server, sizeof server)) return printf("%m\n"), 1;
    long sent = send(fd, text, strlen(text), MSG_DONTWAIT);
    read(fd, answer, sizeof answer - 1);
    printf("%ld %s\n", sent, answer);
    return 0;
}

static int echo(struct sockaddr_in address) {
    char text[64];
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    if (bind(listener, (struct sockaddr *)&address, sizeof address) || listen(listener, 1)) return 1;
    int fd = accept(listener, NULL, NULL);
    return write(fd, text, read(fd, text, sizeof text)) < 0;
}

int main(int argc, char **argv) {
    pthread_t threads[3];
    if (!strcmp(argv[1], "threads")) {
        for (int i = 0; i < 3; i++) pthread_create(&threads[i], NULL, count, &"abc"[i]);
        for (int i = 0; i < 3; i++) pthread_join(threads[i], NULL);
    } else if (!strcmp(argv[1], "exec") || !strcmp(argv[1], "compute")) {
        pthread_create(threads, NULL, strcmp(argv[1], "compute") ? replace_program : compute, NULL);
        pause();
    } else if (!strcmp(argv[1], "spin-until-set")) {
        volatile int flag = 0;
        pthread_create(threads, NULL, set_later, (void *)&flag);
        while (!flag) {}
    } else if (!strcmp(argv[1], "poll")) {
        for (int left = atoi(argv[2]); left > 0; left--) poll(NULL, 0, 0);
    } else if (!strcmp(argv[1], "calibrate")) {
        for (long rounds = 16; rounds < 1 << 24; rounds *= 2) {
            long start = now();
            for (volatile long i = 0; i < rounds; i++) {}
            if (now() - start > 1000) return puts("measured") < 0;
        }
    } else if (!strcmp(argv[1], "tick")) {
        while (!usleep(atoi(argv[2])) && write(1, ".", 1) == 1) {}
    } else if (!strcmp(argv[1], "sleep-until")) {
        clock_nanosleep(CLOCK_REALTIME, TIMER_ABSTIME, &(struct timespec){atoi(argv[2])}, NULL);
    } else if (!strcmp(argv[1], "ask")) {
        return ask(address_of(argv[2], argv[3]), argv[4]);
    } else if (!strcmp(argv[1], "echo")) {
        return echo(address_of(argv[2], argv[3]));
    } else if (!strcmp(argv[1], "resolve")) {
        struct hostent *host = gethostbyname(argv[2]);
        puts(host ? inet_ntoa(*(struct in_addr *)host->h_addr) : "unknown");
    } else if (!strcmp(argv[1], "map")) {
        char *bytes = mmap(NULL, 2, PROT_WRITE, MAP_SHARED, open(argv[2], O_RDWR), 0);
        bytes[0] = 'x';
        msync(bytes, 2, MS_SYNC);
        bytes[1] = 'y';
    } else if (!strcmp(argv[1], "prepared")) {
        return prepare_and_wait(argv[0], strdup(argv[2]));
    } else if (!strcmp(argv[1], "pread")) {
        char byte;
        return pread(open(argv[2], O_RDONLY), &byte, 1, 0) != 1;
    } else if (!strcmp(argv[1], "thread-ids")) {
        pthread_t other;
        print_ids(NULL);
        pthread_create(&other, NULL, print_ids, NULL);
        pthread_join(other, NULL);
        print_ids(NULL);
    } else if (!strcmp(argv[1], "stat-nothing")) {
        struct stat status;
        if (syscall(SYS_newfstatat, 0, NULL, &status, 0)) printf("%m\n");
    } else if (!strcmp(argv[1], "processes")) {
        // As in Go, without O_DIRECTORY.
        DIR *folder = fdopendir(open("/proc", O_RDONLY));
        for (struct dirent *entry; (entry = readdir(folder));)
            if (atoi(entry->d_name)) puts(entry->d_name);
    } else if (!strcmp(argv[1], "ptrace")) {
        syscall(SYS_ptrace, PTRACE_TRACEME, 0, 0, 0);
    }
    return 0;
}
