/*
 * A client that uses Nagle's algorithm, as paho-mqtt does by default, holds back a PUBLISH until its preceding PUBACK has a TCP
 * acknowledgement. MQTT has no response to a PUBACK, so Linux delays that acknowledgement by 40 ms. TCP_QUICKACK sends it at once.
 */
const IPPROTO_TCP = 6;
const TCP_QUICKACK = 12;
const ENABLED = new Int32Array([1]);

type SetOption = (fd: number, level: number, name: number, value: Int32Array, bytes: number) => unknown;

/** Undefined until first used, and null where it is unavailable. */
let setOption: SetOption | null | undefined;

/** Node.js has no API for this option. Its FFI is experimental, so any failure only leaves the delay as it is. */
function load(): SetOption | null {
  if (process.platform !== 'linux') return null;
  const { emitWarning } = process;
  // The warning about the experimental module would be the only line of the log that is not JSON.
  process.emitWarning = () => {};
  try {
    const setsockopt = { arguments: ['i32', 'i32', 'i32', 'pointer', 'u32'], return: 'i32' } as const;
    const loaded = process.getBuiltinModule('node:ffi').dlopen(null, { setsockopt }).functions.setsockopt as SetOption;
    loaded(-1, IPPROTO_TCP, TCP_QUICKACK, ENABLED, ENABLED.byteLength);
    return loaded;
  } catch {
    return null;
  } finally {
    process.emitWarning = emitWarning;
  }
}

/** Acknowledges what a TCP or TLS socket has received so far. Does nothing for another stream. */
export function acknowledgeNow(socket: object | undefined): void {
  const fd = (socket as { _handle?: { fd?: number } | null } | undefined)?._handle?.fd ?? -1;
  if (fd < 0) return;
  if (setOption === undefined) setOption = load();
  setOption?.(fd, IPPROTO_TCP, TCP_QUICKACK, ENABLED, ENABLED.byteLength);
}
