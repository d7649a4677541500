/**
 * Runs in the sandbox before a codec, and gives it the globals that vendors' codecs expect. It evaluates to a function that finds the
 * codec's entry point, and returns a function from an input's JSON to the result's.
 */
export const PRELUDE = `
var module = { exports: {} }, exports = module.exports, self = globalThis, global = globalThis, console = {};
for (const name of ['log', 'info', 'warn', 'error', 'debug', 'trace', 'assert']) console[name] = () => {};
var require = (name) => {
  if (/^(node:)?buffer\\/?$/.test(name)) return { Buffer };
  throw new Error('a codec must be one file, but this one requires ' + name + '; bundle it first');
};
BigInt.prototype.toJSON = function () { return Number(this); };
(() => {
  const { parse, stringify } = JSON;
  let seed = 1;
  Math.random = () => {
    let mixed = (seed = (seed + 0x6d2b79f5) | 0);
    mixed = Math.imul(mixed ^ (mixed >>> 15), mixed | 1);
    mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61);
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32;
  };
  return (exported) => {
    const declared = {
      decodeUplink: typeof decodeUplink === 'function' && decodeUplink,
      Decode: typeof Decode === 'function' && Decode,
      Decoder: typeof Decoder === 'function' && Decoder,
    };
    const bundled = typeof driver === 'object' && driver;
    const owners = [exported, exported?.default, module.exports?.driver, module.exports, bundled, declared, self.codec];
    const has = (name) => (owner) => typeof owner?.[name] === 'function';
    const name = Object.keys(declared).find((each) => owners.some(has(each)));
    if (name === undefined) throw new Error('it defines no function decodeUplink, Decode or Decoder');
    const owner = owners.find(has(name));
    const decode = owner[name].bind(owner === declared ? undefined : owner);
    return (json) => {
      const [input, timeMs, hash, fault] = parse(json);
      let result, isRead;
      seed = hash;
      input.recvTime = new Date(timeMs);
      input.variables = {};
      if (fault) Object.defineProperty(input, 'bytes', { get() { throw (isRead = fault); } });
      try {
        if (name === 'decodeUplink') result = decode(input);
        else result = { data: name === 'Decode' ? decode(input.fPort, input.bytes, {}) : decode(input.bytes, input.fPort) };
      } finally {
        if (isRead) throw fault;
      }
      if (result instanceof Promise || result?.data instanceof Promise) throw new Error(name + ' must not be async');
      if (Array.isArray(result?.errors)) result.errors = result.errors.map((each) => each?.message ?? each);
      for (const each of [result, ...(Array.isArray(result?.readings) ? result.readings : [])])
        if (each?.data && (each.time instanceof Date || typeof each.time === 'number') && !isFinite(each.time)) each.time = 'invalid';
      return stringify(result) ?? 'null';
    };
  };
})()`;
