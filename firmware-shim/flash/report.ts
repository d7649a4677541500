import { writeFile } from 'node:fs/promises';
import { io } from '../../core/command/io.ts';
import { bytes } from '../../core/command/output.ts';
import { labelSheet } from './labels.ts';
import type { FirstBoot } from './plan/first-boots.ts';
import type { NodeIdentity } from './plan/identity.ts';
import type { PlannedFile } from './plan/plan.ts';

export interface CardPlan {
  identity: NodeIdentity;
  firstBoot: FirstBoot;
  files: readonly PlannedFile[];
}

export async function report(
  plans: readonly CardPlan[],
  { target, dryRun, json, labels }: { target: string; dryRun: boolean; json: boolean; labels?: string | undefined },
): Promise<void> {
  if (labels !== undefined && !dryRun) await writeFile(labels, labelSheet(plans.map(({ identity }) => identity)));
  if (json) {
    const cards = plans.map(({ identity: { node, site, instance }, firstBoot, files }) => ({
      node,
      site,
      instance,
      firstBoot,
      files: files.map(({ path, content, isSecret }) => ({ path, bytes: content.byteLength, isSecret })),
    }));
    io().stdout.write(`${JSON.stringify({ target, dryRun, cards })}\n`);
  } else if (dryRun) io().stdout.write(plans.map(planText).join('\n'));
}

/** The contents of Lattice's payload files are not printed. */
const OURS = /^lattice\//;

function planText({ identity: { node, site }, firstBoot, files }: CardPlan): string {
  const parts = files.map(({ path, content, isSecret }) => {
    const head = `--- ${path} (${bytes(content.byteLength)}${isSecret ? ', contains a secret, not shown' : ''})\n`;
    return isSecret || OURS.test(path) ? head : `${head}${Buffer.from(content).toString('utf8')}`;
  });
  return `${node} in site ${site}, set up by ${firstBoot}. These files would be written to the boot partition:\n${parts.join('')}`;
}
