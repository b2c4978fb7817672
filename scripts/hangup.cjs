// run.sh loads this file before the program. Until Node.js has a listener for SIGHUP, the signal
// ends the process, even under nohup. The program's own listener, which reloads the configuration,
// comes only after its modules are loaded, which takes a second on a busy machine.
const [, , command, subcommand] = process.argv;
if (command === "serve" || (command === "cluster" && subcommand === "join"))
  process.on("SIGHUP", () => {});
