/*
 * Exits on Windows, or on a Node.js that is too old; "engines" in package.json only makes npm warn. The first npm scripts that a user runs
 * start this file on its own, since cmd.exe fails at their `exec`, which they need so that npm's signals reach Node.js instead of a shell.
 * An "os" field in package.json would also block installing the library.
 */
if (process.platform === 'win32') {
  console.error(`Lattice needs WSL on Windows. Run \`wsl --install\`, then install Node.js and Lattice inside WSL.
See https://learn.microsoft.com/windows/wsl/install`);
  process.exit(1);
}
if (Number.parseInt(process.versions.node, 10) < 26) {
  console.error(
    `Lattice needs Node.js 26 or newer, and this is ${process.versions.node}. Install it from https://nodejs.org/en/download`,
  );
  process.exit(1);
}
