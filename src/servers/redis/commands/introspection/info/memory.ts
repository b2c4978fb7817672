/**
 * Memory statistics for INFO memory and MEMORY STATS.
 * @module
 */

import type { ServerContext } from "../../../context.ts";
import { Readings } from "./readings.ts";

/** A line of INFO. */
export type Field = readonly [name: string, value: string | number];
export type Figure = readonly [name: string, value: number];

/** The statistics, named as in MEMORY STATS. */
export function memoryStats(server: ServerContext): Figure[] {
  const { process, status, clients } = new Readings(server);
  const { resident } = status;
  const keys = server.engine.statistics.databases().reduce((sum, { keys: n }) => sum + n, 0);
  const dataBytes = resident.bytes + server.engine.statistics.dataSize().indexBytes;
  const used = process.heapBytes + dataBytes;
  const scripts = server.engine.statistics.scripts();
  return [
    ["peak.allocated", process.rssBytesPeak],
    ["total.allocated", used],
    ["startup.allocated", 0],
    ["replication.backlog", 0],
    ["clients.slaves", 0],
    ["clients.normal", clients.bytes],
    ["cluster.links", 0],
    ["aof.buffer", 0],
    ["lua.caches", scripts.memory.scripts],
    ["functions.caches", scripts.memory.libraries],
    ["overhead.total", process.heapBytes],
    ["keys.count", keys],
    ["keys.bytes-per-key", keys === 0 ? 0 : Math.floor(dataBytes / keys)],
    ["dataset.bytes", dataBytes],
    ["dataset.percentage", (100 * dataBytes) / Math.max(used, 1)],
    ["peak.percentage", (100 * used) / Math.max(process.rssBytesPeak, 1)],
    ["fragmentation", process.rssBytes / Math.max(used, 1)],
    ["fragmentation.bytes", process.rssBytes - used],
  ];
}

function human(bytes: number): string {
  const units = ["B", "K", "M", "G", "T"];
  let value = bytes;
  let unit = 0;
  for (; value >= 1024 && unit < 4; unit++) value /= 1024;
  return unit === 0 ? `${bytes}B` : `${value.toFixed(2)}${units[unit]}`;
}

function sized(name: string, bytes: number): Field[] {
  return [
    [name, bytes],
    [`${name}_human`, human(bytes)],
  ];
}

const share = (part: number, whole: number): string => (part / Math.max(whole, 1)).toFixed(2);
const percent = (part: number, whole: number): string => `${share(100 * part, whole)}%`;

/** Redis's allocator figures correspond to the heap plus the memory that holds data. */
function allocatorFields(used: number, reserved: number, rss: number): Field[] {
  return [
    ["allocator_frag_ratio", share(reserved, used)],
    ["allocator_frag_bytes", reserved - used],
    ["allocator_rss_ratio", share(rss, reserved)],
    ["allocator_rss_bytes", rss - reserved],
    ["rss_overhead_ratio", "1.00"],
    ["rss_overhead_bytes", 0],
    ["mem_fragmentation_ratio", share(rss, used)],
    ["mem_fragmentation_bytes", rss - used],
  ];
}

/** One interpreter runs both scripts and functions. Its memory is reported under scripts. */
function scriptFields(server: ServerContext): Field[] {
  const { scripts, libraries, functions, memory } = server.engine.statistics.scripts();
  return [
    ["used_memory_lua", memory.interpreter],
    ["used_memory_vm_eval", memory.interpreter],
    ["used_memory_lua_human", human(memory.interpreter)],
    ["used_memory_scripts_eval", memory.scripts],
    ["number_of_cached_scripts", scripts],
    ["number_of_functions", functions],
    ["number_of_libraries", libraries],
    ["used_memory_vm_functions", 0],
    ...sized("used_memory_vm_total", memory.interpreter),
    ["used_memory_functions", memory.libraries],
    ...sized("used_memory_scripts", memory.scripts + memory.libraries),
  ];
}

export function memorySection(server: ServerContext, readings: Readings): Field[] {
  const { status, process, clients } = readings;
  const { rssBytes, heapBytes } = process;
  const { resident } = status;
  const data = server.engine.statistics.dataSize();
  const used = heapBytes + resident.bytes + data.indexBytes;
  const reserved = process.heapReservedBytes + resident.bytes + data.indexBytes;
  return [
    // As in Redis, this is the number that `maxmemory` limits.
    ...sized("used_memory", data.bytes),
    ...sized("used_memory_rss", rssBytes),
    ...sized("used_memory_peak", data.peakBytes),
    ["used_memory_peak_perc", percent(data.bytes, data.peakBytes)],
    ["used_memory_overhead", 0],
    ["used_memory_startup", 0],
    ["used_memory_dataset", data.bytes],
    ["used_memory_dataset_perc", percent(data.bytes, data.bytes)],
    ["allocator_allocated", used],
    ["allocator_active", reserved],
    ["allocator_resident", rssBytes],
    ...sized("total_system_memory", process.totalMemoryBytes),
    ...scriptFields(server),
    ...sized("maxmemory", Number(server.settings.get("maxmemory") ?? 0)),
    ["maxmemory_policy", server.settings.get("maxmemory-policy") ?? "noeviction"],
    ...allocatorFields(used, reserved, rssBytes),
    ["mem_not_counted_for_evict", 0],
    ["mem_replication_backlog", 0],
    ["mem_total_replication_buffers", 0],
    ["mem_clients_slaves", 0],
    ["mem_clients_normal", clients.bytes],
    ["mem_cluster_links", 0],
    ["mem_aof_buffer", 0],
    ["mem_allocator", "libc"],
    ["active_defrag_running", 0],
    ["lazyfree_pending_objects", 0],
    ["lazyfreed_objects", 0],
    ["resident_bytes", resident.bytes],
    ["resident_bytes_max", resident.limit],
    ["resident_dirty_bytes", resident.dirtyBytes],
    ["resident_complete", Number(data.isCached)],
    ["index_bytes", data.indexBytes],
    ["index_records", data.index.records],
    ["index_records_max", data.index.recordsMax],
    ["value_bytes_max", server.engine.memoryLimits.valueBytesMax],
  ];
}
