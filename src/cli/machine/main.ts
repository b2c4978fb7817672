/**
 * The supervisor of a machine. Each command prepares the member file, from which everything else
 * follows, so it can be repeated after an interruption. See docs/operations/cluster.md.
 * @module
 */
import { isLoopback, isLoopbackEndpoint, parseBind } from "../../base/address.ts";
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import { memoryProblem } from "../../base/memory-budget.ts";
import { memberFilePath } from "../../cluster/machines/member-file.ts";
import { decodeToken } from "../../cluster/machines/token.ts";
import { hasOwnLog } from "../../node/directory-kind.ts";
import { pathError } from "../../platform/disk/path-errors.ts";
import { memoryBytes } from "../../platform/process/memory.ts";
import { isRecovering } from "../../replica/api/machine-api.ts";
import type { CliContext } from "../context.ts";
import type { StopRequest } from "../serve/stop.ts";
import type { BackupCheckParts } from "./backup-checks.ts";
import { findEtcd } from "./etcd-process.ts";
import { withCommands } from "./hints.ts";
import { Host } from "./host.ts";
import { beginInit, moveInit, undoInit, withJoinAdvice } from "./init.ts";
import { beginJoin } from "./join.ts";
import { recoverMachine } from "./recover.ts";
import { type MachineRequest, machineSettings } from "./request.ts";
import { MachineRun, retirementOf } from "./run.ts";

interface MachineDeps {
  readonly context: CliContext;
  readonly stop: StopRequest;
  readonly parts: BackupCheckParts & { readonly onHangup?: (reload: () => void) => void };
}

/** An existing machine may have lived in its memory so far, and must not be locked out. */
function requireMemory({ context: { disk }, request: { command }, etcdDir }: Host): void {
  if (command !== "init" && command !== "join") return;
  const shortage = memoryProblem(memoryBytes(disk), true);
  if (shortage !== null && disk.status(memberFilePath(etcdDir)) === null)
    throw new StrongroomError("MEMORY_TOO_SMALL", shortage);
}

async function prepare(host: Host, program: string, parts: BackupCheckParts): Promise<void> {
  const { command, token } = host.request;
  if ((command === "init" || command === "recover") && host.settings["replica-priority"] === 0)
    throw new StrongroomError(
      "CONFIG_INVALID",
      `replica-priority is 0, but after \`cluster ${command}\`, only this node can lead; ` +
        "raise it until other machines have joined",
    );
  const decoded = token === undefined ? null : decodeToken(token);
  host.tls.open(host.context.random);
  if (command === "recover") return recoverMachine(host, program, parts);
  await host.claim();
  await host.holdPorts();
  await host.requireOwnAddress();
  if (decoded !== null) await beginJoin(host, decoded);
  else if ((await host.open()) !== null) moveInit(host);
  else if (command === "init") await beginInit(host);
}

function requireStartable(host: Host): void {
  const { file, settings, context, etcdDir } = host;
  if (file.state !== "init" && hasOwnLog(context.disk, settings["data-dir"])) {
    const advice = `if this machine has left its cluster for good, delete ${etcdDir}`;
    throw new StrongroomError("CONFIG_INVALID", `the data is that of a single node; ${advice}`);
  }
  if (isRecovering(file)) throw new StrongroomError("RECOVERY_UNFINISHED");
  const refusal = retirementOf(host);
  if (refusal !== null) throw refusal;
  const isLocal = settings.bind.every((one) => isLoopback(parseBind(one).host));
  if (isLocal && !isLoopbackEndpoint(file.address))
    host.logger.warn("only clients on this machine can connect; set bind to admit others");
}

/**
 * Runs the machine until it is stopped.
 * @returns the exit status. @throws the error that prevents or ends its work.
 */
export async function superviseMachine(
  { context, stop, parts }: MachineDeps,
  request: MachineRequest,
  etcdDir: string,
): Promise<number> {
  const own = await machineSettings(context, request, etcdDir);
  const host = new Host(context, request, etcdDir, own);
  void stop.requested.then(() => host.stop());
  try {
    requireMemory(host);
    const program = findEtcd(host);
    await prepare(host, program, parts);
    requireStartable(host);
    const run = new MachineRun(host, program);
    parts.onHangup?.(() => run.node.running?.child.kill("SIGHUP"));
    await run.run().catch((error) => {
      undoInit(host);
      throw withJoinAdvice(host, error);
    });
    if (run.mustConclude) throw new StrongroomError("NODE_STOPPING");
    // A failure status would make a service manager undo the stop that a recovery has asked for.
    return run.node.status && stop.reason !== null ? 1 : 0;
  } catch (error) {
    if (isStrongroomError(error, "NODE_STOPPING")) {
      if (request.options.setupOnly === true) throw new StrongroomError("MACHINE_SETUP_STOPPED");
      return 0;
    }
    // The node has reported this. A service manager must restart it, so that it awaits the KEK.
    if (isStrongroomError(error, "KEK_REVOKED")) return 1;
    throw pathError(host.isOpen ? withCommands(host, error) : error, etcdDir);
  } finally {
    host.close();
  }
}
