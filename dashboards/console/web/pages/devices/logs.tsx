import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { logText } from '../../../../../core/device/calls/log-line.ts';
import type { LogPage } from '../../../../../core/device/calls/log-page.ts';
import { DEVICES } from '../../../../../core/operations/devices.ts';
import { type DeviceParams, gateway } from '../../api.ts';
import { Card, CopyButton, ErrorMessage } from '../../components/index.ts';
import { useResource } from '../../hooks.ts';

const LINES_MAX = 500;

export function LogCard({ params, isOnline }: { params: DeviceParams; isOnline: boolean }) {
  const [isFollowing, setFollowing] = useState(false);
  const shown = useRef<LogPage | undefined>(undefined);
  const load = async (signal: AbortSignal): Promise<void> => {
    const { cursor, lines = [] } = shown.current ?? {};
    const page = await gateway(DEVICES.logs, { params, query: cursor === undefined ? {} : { cursor } });
    if (!signal.aborted) shown.current = { ...page, lines: [...lines, ...page.lines].slice(-LINES_MAX) };
  };
  const pollMs = isFollowing ? (shown.current?.pollMs ?? 2_000) : undefined;
  const { error } = useResource(isOnline ? 'log' : undefined, load, pollMs);
  // The lines stay while the Pi is offline.
  const text = shown.current?.lines.map(logText).join('\n');
  const box = useRef<HTMLPreElement>(null);
  useLayoutEffect(() => box.current?.scrollTo(0, box.current.scrollHeight), [text]);
  const actions = (
    <>
      <button type="button" class="quiet" onClick={() => setFollowing(!isFollowing)}>
        {isFollowing ? 'Stop following' : 'Follow'}
      </button>
      {text && <CopyButton text={text} label="the log" />}
    </>
  );
  return (
    <Card title="Log" id="log" actions={actions}>
      <div class="card-body">
        <ErrorMessage error={error} />
        {!isOnline && <p class="hint">The Pi is offline, and its log is on the Pi.</p>}
        {/* biome-ignore lint/a11y/noNoninteractiveTabindex: a keyboard must be able to scroll it. */}
        <pre ref={box} class="device-log" role="log" aria-label="Log lines" tabIndex={0}>
          {text ?? (isOnline && !error ? 'Loading…' : '')}
        </pre>
      </div>
    </Card>
  );
}
