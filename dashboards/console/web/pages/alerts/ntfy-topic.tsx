import { encode } from 'uqr';
import { ntfyAppLink, shownServer } from '../../../../../core/protocol/webhooks/index.ts';
import { CodeBlock } from '../../components/index.ts';

/** Shows how to subscribe a phone to an ntfy topic: by a link if this page is open on that phone, or else by a QR code. */
export function NtfyTopic({ server, topic }: { server: string; topic: string }) {
  if (!/^https?:/i.test(server) || !URL.canParse(server)) return null;
  const link = ntfyAppLink(server, topic);
  const { data, size } = encode(link, { border: 4 });
  const path = data.flatMap((row, y) => row.map((isDark, x) => (isDark ? `M${x} ${y}h1v1h-1z` : ''))).join('');
  return (
    <>
      <p>
        Install the free ntfy app. On Android, scan this code or <a href={link}>open the app on this phone</a>.
      </p>
      <svg role="img" aria-label="QR code of the topic" viewBox={`0 0 ${size} ${size}`} width="100%" height="148">
        <rect width={size} height={size} fill="#fff" />
        <path d={path} fill="#000" shape-rendering="crispEdges" />
      </svg>
      <p>On an iPhone, tap + in the app and enter this topic, at {shownServer(server)}. Keep it secret.</p>
      <CodeBlock text={topic} label="topic" />
    </>
  );
}
