// run.sh loads this file before the program. Until Node.js has a listener for SIGHUP, the signal
// ends the process, even under nohup. The program's own listener, which reloads the configuration,
// comes only after its modules are loaded, which takes a second on a busy machine.
const [, , command, subcommand] = process.argv;
if (command === "serve" || (command === "cluster" && ["init", "join"].includes(subcommand)))
  process.on("SIGHUP", () => {});
// The first process of a container ignores a signal for which it has no listener.
if (process.pid === 1)
  for (const name of ["SIGTERM", "SIGINT"])
    process.on(name, () => process.listenerCount(name) === 1 && process.exit(1));
