/* slab/compress/train.h: makes a zstd dictionary from sample values. It knows no store. */
#ifndef SLAB_COMPRESS_TRAIN_H
#define SLAB_COMPRESS_TRAIN_H

#include <stdbool.h>

#include "base/slice.h"

#define TRAIN_LEVEL      3 /* zstd's */
#define TRAIN_SAMPLE_MAX (2u << 20)

/* About 2.5 MiB, which go back to the system when it is freed. */
struct trainer;

struct trainer *trainer_new(void); /* NULL if memory is out */
void trainer_free(struct trainer **t);

/* Copies VALUE, or the start of a long one. Returns false if the sample is full. */
bool trainer_add(struct trainer *t, struct slice value);

/* Bytes added so far. */
size_t trainer_size(const struct trainer *t);

/* Takes about 5 ms. The result lies in T, and is empty if zstd fails. */
struct slice trainer_run(struct trainer *t);

/* Some values are kept out of the training, to judge the result. Iterates over them; *AT starts as 0. */
bool trainer_next_test(const struct trainer *t, size_t *at, struct slice *value);

#endif
