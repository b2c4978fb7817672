/*
 * The parts of the frame and record formats that the addon needs. src/formats/files/framing.ts and
 * src/formats/codec/record.ts define them, and the numbers must match.
 */
#ifndef STRONGROOM_FORMATS_H
#define STRONGROOM_FORMATS_H

#define FRAME_HEADER_BYTES 16

/* The header of a put or a tombstone. */
#define KIND_PUT 1
#define KIND_TOMBSTONE 2
#define KEY_AT 1
#define KEY_BYTES 16
#define ROLE_AT 17
#define PAGE_RECORD 0
#define KEY_RECORD 1
#define COLLECTION_RECORD 2
#define KEYSPACE_AT 18
#define EXPIRE_AT_AT 22
#define COMMIT_TS_AT 30
#define HEADER_BYTES 46

/* An encrypted put: offset of its text, and size of the tag after it. */
#define TEXT_AT 64
#define TAG_BYTES 16

#endif
