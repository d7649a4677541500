import { codeOf } from '../../core/base/errors/index.ts';
import { systemClock } from '../../core/base/time/index.ts';
import { createStore, type FencedStore, storeTargetSchema } from '../../gateway/outputs/index.ts';

/** A leader in its own process, for tests that pause it. Each IPC message triggers a fenced write. */
const store = createStore(storeTargetSchema.parse(JSON.parse(process.argv[2] as string)), { clock: systemClock });
const fence = { scope: 'home/leader', token: Number(process.argv[3]) };

process.on('message', ({ timeNs, value }: { timeNs: string; value: number }) => {
  (store as FencedStore)
    .writeFenced(fence, [{ measurement: 'm', tags: {}, fields: { v: value }, timeNs: BigInt(timeNs) }])
    .then(
      () => process.send?.('stored'),
      (error) => process.send?.(codeOf(error) ?? String(error)),
    );
});
process.send?.('ready');
