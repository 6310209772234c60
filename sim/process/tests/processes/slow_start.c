// Uses what a runtime does while it starts, computes, and connects. Then it prints all that an image must have kept.
#include <arpa/inet.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/random.h>
#include <time.h>
#include <unistd.h>

static char *guarded, input[8192];
static int ends[2], faults;

static void unguard(int number) {
    faults++;
    mprotect(guarded, 4096, PROT_READ | PROT_WRITE);
}

static void *wait_for_byte(void *unused) {
    char byte;
    read(ends[0], &byte, 1);
    return (void *)(long)byte;
}

int main(int argc, char **argv) {
    volatile unsigned long sum = 0;
    volatile char deep[1 << 20];
    unsigned random;
    pthread_t other;
    void *result;
    time_t began = time(NULL);
    int copy = open("/tribunal-tmp/copy", O_CREAT | O_RDWR, 0600), length = read(open(argv[1], O_RDONLY), input, sizeof input);
    write(copy, input, length);
    getrandom(&random, sizeof random, 0);
    pipe(ends);
    pthread_create(&other, NULL, wait_for_byte, NULL);
    signal(SIGSEGV, unguard);
    guarded = mmap(NULL, 8192, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    munmap(guarded + 4096, 4096);
    deep[0] = guarded[0] = input[length - 1];
    mprotect(guarded, 4096, PROT_NONE);
    // Each step needs the one before, so that no processor is done before an image is worth saving.
    for (long step = 0; step < 200000000; step++) {
        sum = (sum * sum + step) * (sum + 1);
        if (step % 50000 == 0) getpid();
    }
    struct sockaddr_in broker = {AF_INET, htons(9092), {inet_addr("198.18.0.1")}};
    connect(socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0), (struct sockaddr *)&broker, sizeof broker);
    write(ends[1], guarded[0] == deep[0] ? guarded : "?", 1);
    pthread_join(other, &result);
    pread(copy, input, 1, length - 1);
    madvise(guarded, 4096, MADV_DONTNEED);
    printf("%c%c %d %d %ld %ld %u %lu %p\n", (int)(long)result, input[0], faults, guarded[0], began, time(NULL), random, sum, malloc(1 << 20));
}
