// The audit log. Each put that a healed member acknowledged must have exactly one line there, with its user and
// revision. A line may be missing only if the member has restarted since, and its log reports a gap or was lost with
// its disk.
import { fromUtf8 } from '@distrokv/base';
import { etcdserverpb as pb } from '@distrokv/proto';
import type { AuditLogConfig } from '@distrokv/server';
import { Violation } from '../violation.ts';
import type { Machine } from '../world/machine.ts';
import { USER } from './auth.ts';
import type { Feature } from './feature.ts';

export const AUDIT_LOG: AuditLogConfig = { directory: '/audit', maxFileBytes: 4096, maxFiles: 0 };

export interface AuditLine {
  readonly member: string;
  readonly kind: string;
  readonly method?: string;
  readonly user?: string | null;
  readonly outcome?: string;
  readonly revision?: number;
  readonly keys?: readonly { readonly key: string }[];
}

export const audit: Feature = ({ world, plan, history }) => {
  for (const machine of world.machines) machine.config = { ...machine.config, auditLog: AUDIT_LOG };
  const users: readonly unknown[] = plan.features.includes('auth') ? [USER, 'root'] : [null];
  return {
    async check(core) {
      for (const machine of core) {
        const lines = await readAuditLog(machine);
        const hasGap = lines.some(({ kind }) => kind === 'lost') || machine.disk.wasReplaced;
        for (const { operation, outcome, startMs } of history.operations.filter((entry) => entry.machine === machine.index)) {
          if (outcome?.kind !== 'answered' || operation.kind !== 'step' || operation.step.kind !== 'put') continue;
          const own = lines.filter(({ method, revision }) => method === pb.KV.methods.put.path && revision === outcome.answer.revision);
          const [line] = own;
          if (line === undefined && hasGap && startMs < (machine.process?.startedMs ?? Infinity)) continue;
          world.addEvidence({ 'audited writes': 1 });
          if (own.length !== 1 || line?.outcome !== 'ok' || line.keys?.[0]?.key !== operation.step.key || !users.includes(line.user))
            throw new Violation(
              'audit',
              `${machine.name} acknowledged a put of ${operation.step.key} at revision ${outcome.answer.revision}, and logged ${JSON.stringify(own)}`,
            );
        }
      }
    },
  };
};

/** A power failure can corrupt the lines just before a `lost` line. Those are left out. */
export async function readAuditLog({ name, disk }: Machine): Promise<AuditLine[]> {
  const fs = disk.copy();
  const files = (await fs.readDirectory(AUDIT_LOG.directory)).toSorted();
  const texts = await Promise.all(files.map((file) => fs.readFile(`${AUDIT_LOG.directory}/${file}`, 1 << 24)));
  const lines = texts.flatMap((text) => fromUtf8(text).split('\n').slice(0, -1)).map(parseLine);
  if (lines.lastIndexOf(undefined) > lines.findLastIndex((line) => line?.kind === 'lost'))
    throw new Violation('audit', `the log of ${name} has a corrupt line, and reports no gap after it`);
  return lines.filter((line) => line !== undefined);
}

function parseLine(text: string): AuditLine | undefined {
  try {
    return JSON.parse(text) as AuditLine;
  } catch {
    return undefined;
  }
}
