import { expect, it, vi } from 'vitest';
import { VERDICT } from '../../../../../core/hub/history.ts';
import { type Build, Outbox } from '../../../../../gateway/features/uplink/history/outbox.ts';

const build: Build = () => [{ task: { type: 'compare', windows: [] }, token: 1, isNumeric: false }, []];

it('repeats a request while the hub is busy, and leaves the next one to the pace of the link', async () => {
  const wake = vi.fn();
  const outbox = new Outbox(wake);
  const sent = outbox.send(build, false);
  const first = outbox.take(false, 100);
  first?.onAck(Uint8Array.of(VERDICT.busy));
  const second = outbox.take(false, 100);
  second?.onAck(Uint8Array.of(VERDICT.done, 1));
  expect([...(await sent)]).toEqual([VERDICT.done, 1]);
  expect([first?.hasMore, second?.hasMore, second?.body]).toEqual([undefined, true, first?.body]);
  void outbox.send(build, false);
  expect(wake).toHaveBeenCalledOnce();
});

it('repeats a running request unchanged, and resizes it after a failure', () => {
  const [outbox, sizes] = [new Outbox(() => {}), [] as number[]];
  void outbox.send(
    (bytesMax) => [{ task: { type: 'write', span: [0, 1] }, token: sizes.push(bytesMax), isNumeric: false }, []],
    false,
  );
  outbox.take(false, 900)?.onAck(Uint8Array.of(VERDICT.busy));
  for (const roomBytes of [800, 700]) outbox.take(false, roomBytes);
  expect(sizes).toEqual([900, 900, 700]);
});
