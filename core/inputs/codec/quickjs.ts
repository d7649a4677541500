import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import build from '@jitl/quickjs-wasmfile-release-sync';
import {
  newQuickJSWASMModuleFromVariant,
  type QuickJSEmscriptenModule,
  type QuickJSHandle,
  type QuickJSSyncVariant,
} from 'quickjs-emscripten-core';
import { fnv1a } from '../../protocol/fnv1a.ts';
import { PRELUDE } from './prelude.ts';
import { CODEC_LIMITS, type Input, type Loaded, type Program, type Response } from './types.ts';

/*
 * Runs codecs in QuickJS, compiled to WebAssembly. All of the interpreter's state is in one block of memory. A snapshot of it is taken
 * after loading a codec, and copied back before every call. So no state survives a call, and nothing is ever freed or disposed of.
 */

const MIB = 1_024 * 1_024;
/** The build's memory starts with static data, then has a stack of 5 MiB, and then the heap. A snapshot omits most of the stack. */
const STACK_BYTES = 5 * MIB;
const MARGIN_BYTES = 16 * 1_024;
/** QuickJS reports a stack overflow at this size, well before the thread's own stack ends. */
const USABLE_STACK_BYTES = 256 * 1_024;
/** QuickJS calls the interrupt handler after this many steps. */
const STEPS_PER_POLL = 10_000;

const pages = (CODEC_LIMITS.memoryMiB * MIB) / 65_536;
const wasmMemory = new WebAssembly.Memory({ initial: pages, maximum: pages });
const memory = new Uint8Array(wasmMemory.buffer);
let clock = { timeMs: 0, isRead: false };
let steps = { used: 0, max: Number.POSITIVE_INFINITY };

// QuickJS gets its time and time zone from this thread's Date. The result must not depend on the gateway's.
// biome-ignore-start lint/style/noRestrictedGlobals: replaces the clock
Object.assign(Date, { now: () => Object.assign(clock, { isRead: true }).timeMs });
Date.prototype.getTimezoneOffset = () => 0;
// biome-ignore-end lint/style/noRestrictedGlobals: replaces the clock

// The package's types describe its CommonJS entry.
const variant = build as unknown as QuickJSSyncVariant;
const loader = (await variant.importModuleLoader()) as (options: object) => Promise<QuickJSEmscriptenModule>;
const emscripten = await loader({ wasmMemory, print() {}, printErr() {} });
const heapStart = allocatable(16) - MARGIN_BYTES;
const quickjs = await newQuickJSWASMModuleFromVariant({
  ...variant,
  importModuleLoader: async () => async () => emscripten,
});
const vm = quickjs.newRuntime().newContext();
vm.runtime.setMaxStackSize(USABLE_STACK_BYTES);
vm.runtime.setInterruptHandler(() => {
  steps.used += STEPS_PER_POLL;
  return steps.used > steps.max;
});
const findEntry = vm.unwrapResult(vm.evalCode(PRELUDE, 'lattice', { type: 'global' }));
const empty = snapshot();

/** Throws the codec's error if it does not load. */
export function loadCodec(program: Program): Loaded {
  const entry = evaluate(program, 0);
  // A codec that reads the time while loading must be loaded for each message.
  const restore = clock.isRead ? undefined : snapshot();
  return {
    bytes: restore?.bytes ?? program.source.length,
    run(input, stepsMax) {
      restore?.();
      return call(restore ? entry : evaluate(program, input.timeMs), program.name, input, stepsMax);
    },
  };
}

function evaluate({ source, name }: Program, timeMs: number): QuickJSHandle {
  empty();
  [clock, steps] = [
    { timeMs, isRead: false },
    { used: 0, max: CODEC_LIMITS.stepsMax },
  ];
  if (/\b(?:Buffer|atob|btoa|TextDecoder)\b|buffer\/?['"]/.test(source))
    vm.unwrapResult(vm.evalCode(bufferSource(), 'buffer', { type: 'global' }));
  let result = vm.evalCode(source, name, { type: 'global' });
  const isModule =
    result.error && /(^|[;}])\s*(export|import)\s/m.test(source) && vm.dump(result.error)?.name === 'SyntaxError';
  if (isModule) result = vm.evalCode(source, name, { type: 'module' });
  if (!result.error) result = vm.callFunction(findEntry, vm.undefined, isModule ? result.value : vm.undefined);
  if (!result.error) return result.value;
  throw new Error(failureOf(result.error, name).error);
}

function call(entry: QuickJSHandle, name: string, { bytes, timeMs, ...input }: Input, stepsMax: number): Response {
  [clock, steps] = [
    { timeMs, isRead: false },
    { used: 0, max: stepsMax },
  ];
  const [list, fault] = typeof bytes === 'string' ? [[], bytes] : [Array.from(bytes), ''];
  const json = JSON.stringify([
    { ...input, bytes: list },
    timeMs,
    fnv1a(`${timeMs} ${input.topic} ${input.text}`),
    fault,
  ]);
  const result = vm.callFunction(entry, vm.undefined, vm.newString(json));
  if (result.error) return failureOf(result.error, name);
  return { json: vm.getString(result.value) };
}

function failureOf(handle: QuickJSHandle, file: string): Response {
  const { max } = steps;
  const isEndless = steps.used > max;
  steps.max = steps.used + STEPS_PER_POLL;
  const thrown: unknown = vm.dump(handle);
  const {
    name = 'Error',
    message = JSON.stringify(thrown),
    stack = '',
  } = typeof thrown === 'string' ? { message: thrown } : Object(thrown);
  // When memory is full, QuickJS may fail to create the error, or to describe it.
  const isFull = thrown === null || thrown === '' || message === 'out of memory';
  const line = /^\d+/.exec(String(stack).split(`${file}:`)[1] ?? '')?.[0];
  const cause = isEndless
    ? `it exceeds ${max} steps`
    : isFull
      ? `it exceeds ${CODEC_LIMITS.memoryMiB} MiB of memory`
      : `${name === 'Error' ? '' : `${name}: `}${String(message).slice(0, 300)}`;
  return { error: `${file}${line ? `, line ${line}` : ''}: ${cause}`, isOverrun: isEndless || isFull };
}

/** Copies the static data and the used part of the heap, and returns a function that restores them. */
function snapshot(): (() => void) & { bytes: number } {
  // The free space at the heap's end starts where a block that needs most of it would. A codec that used more cannot be saved.
  const end = allocatable(memory.length / 2);
  if (end === 0 || allocatable(memory.length - end - 4 * MARGIN_BYTES) !== end)
    throw new Error('it needs too much memory to load');
  const statics = memory.slice(0, heapStart - STACK_BYTES + 2 * MARGIN_BYTES);
  const heap = memory.slice(heapStart, end + 16);
  const restore = (): void => {
    memory.set(statics);
    memory.set(heap, heapStart);
  };
  return Object.assign(restore, { bytes: statics.length + heap.length });
}

/** The address that a block of this size would get, or 0. */
function allocatable(bytes: number): number {
  const address = emscripten._malloc(bytes);
  emscripten._free(address);
  return address;
}

/** A script that defines Node.js's `Buffer`, from npm's implementation for browsers, and the text functions that it makes easy. */
function bufferSource(): string {
  const { resolve } = createRequire(createRequire(import.meta.url).resolve('buffer/'));
  const run = (name: string): string =>
    `((exports) => ((require) => { ${readFileSync(resolve(name), 'utf8')}\n return exports; })((id) => loaded[id]))({})`;
  return `{ const loaded = {}; loaded['base64-js'] = ${run('base64-js')}; loaded.ieee754 = ${run('ieee754')};
    globalThis.Buffer = ${run('./index.js')}.Buffer;
    globalThis.atob = (text) => Buffer.from(text, 'base64').toString('latin1');
    globalThis.btoa = (text) => Buffer.from(text, 'latin1').toString('base64');
    globalThis.TextDecoder = function (label = 'utf-8') { this.decode = (bytes) => Buffer.from(bytes).toString(label.replace('iso-8859-1', 'latin1')); }; }`;
}
