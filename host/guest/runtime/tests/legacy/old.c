// A module as it was written for numax 0.1, without WASI or a C library. `cargo xtask test --others legacy_c` runs it.

#define NX(name) __attribute__((import_module("nx"), import_name(#name))) nx_##name
#define TEXT(literal) literal, sizeof literal - 1
#define CHECK(condition) if (!(condition)) nx_abort(TEXT(#condition))

typedef unsigned u32;
typedef unsigned long long u64;

void NX(abort)(const char *message, u32 len);
int NX(db_get)(const char *key, u32 key_len, void *out, u32 cap);
int NX(db_set)(const char *key, u32 key_len, const void *value, u32 value_len);
int NX(db_scan)(const char *prefix, u32 prefix_len, u64 skip, u32 limit, void *out, u32 cap);
int NX(crdt_pncounter_dec)(const char *key, u32 key_len, u64 by);
int NX(crdt_rga_insert)(const char *key, u32 key_len, const char *parent, u32 parent_len, const char *value,
                        u32 value_len, char *id, u32 cap);

// Each run appends to a list, behind the element whose id the last run has kept.
__attribute__((export_name("run"))) void run(void) {
  char id[36];
  int known = nx_db_get(TEXT("old:last"), id, sizeof id);
  CHECK(known == -1 || known == 36);
  CHECK(nx_crdt_rga_insert(TEXT("old:list"), id, known < 0 ? 0 : known, known < 0 ? "a" : "b", 1, id, sizeof id) == 36);
  CHECK(nx_db_set(TEXT("old:last"), id, sizeof id) == 0);
  CHECK(nx_crdt_pncounter_dec(TEXT("old:stock"), 5000000000) == 0);

  struct { u32 count, key_len, value_len; char bytes[8 + 36]; } page;
  CHECK(nx_db_scan(TEXT(""), 0, 64, &page, sizeof page - 1) == -2);
  CHECK(nx_db_scan(TEXT(""), 0, 64, &page, sizeof page) == sizeof page);
  CHECK(page.count == 1 && page.key_len == 8 && page.value_len == 36);
  CHECK(nx_db_set(TEXT("not granted"), 0, 0) == -3);
  CHECK(nx_db_set(TEXT("__nx/"), 0, 0) == -4);
}
