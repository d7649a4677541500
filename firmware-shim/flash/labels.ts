import { renderSVG } from 'uqr';
import { MESH_ROOT } from '../../core/protocol/index.ts';
import type { NodeIdentity } from './plan/identity.ts';

/** A printable page with a label per device and its topic prefix as a QR code. It contains no secrets. */
export function labelSheet(identities: readonly Pick<NodeIdentity, 'node' | 'site' | 'instance'>[]): string {
  const labels = identities.map(({ node, site, instance }) => {
    const topics = `${MESH_ROOT}/${site}/${node}`;
    return `<figure>${renderSVG(topics)}<figcaption><b>${node}</b><br>${site}<br><small>${instance.split('-').at(-1)}</small></figcaption></figure>`;
  });
  return `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<title>Lattice: labels</title>
<style>
  @page { margin: 10mm }
  body { display: grid; grid-template-columns: repeat(3, 1fr); gap: 4mm; margin: 0; font: 10pt sans-serif }
  figure { display: flex; gap: 3mm; align-items: center; margin: 0; padding: 2mm; border: 1px dashed #999; break-inside: avoid }
  svg { width: 22mm; height: 22mm; flex: none }
  figcaption { overflow-wrap: anywhere }
</style>
${labels.join('\n')}
</html>
`;
}
