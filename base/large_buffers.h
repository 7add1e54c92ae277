/* base/large_buffers.h: lets a program provide the memory of its large buffers (buffer.h). */
#ifndef BASE_LARGE_BUFFERS_H
#define BASE_LARGE_BUFFERS_H

#include <stddef.h>

struct large_buffers {
	size_t above;                   /* the capacity up to which malloc serves */
	char *(*take)(size_t capacity); /* NULL if memory is out */
	void (*give)(char *data, size_t capacity);
};

/* Call it once, before any buffer is that large, and before the second thread starts. */
void large_buffers_use(struct large_buffers provider);

#endif
