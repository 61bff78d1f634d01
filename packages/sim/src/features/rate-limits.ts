// A rate limit on the user of the workload. It must survive every fault, and apply only under authentication.
import { utf8 } from '@distrokv/base';
import { etcdserverpb as pb } from '@distrokv/proto';
import { pick, range } from '../random-choice.ts';
import { Violation } from '../violation.ts';
import { untilLeader } from '../world/health.ts';
import type { Machine } from '../world/machine.ts';
import { ignoreStatus } from '../world/session.ts';
import { USER } from './auth.ts';
import type { Feature } from './feature.ts';

const TIMEOUT_MS = 10_000;
const READ = pb.RangeRequest.create({ key: utf8('limited'), serializable: true });

export const rateLimits: Feature = ({ world, plan: { features }, random, operator }) => {
  // Applications must be able to drain their queue in time.
  const requestsPerSecond = features.includes('sdk') ? 100 : pick(random, [5, 20]);
  const burst = pick(random, [4, 20]);
  // A cluster that holds its feature level must refuse to set the limit.
  const isAccepted = !features.includes('held-level');
  return {
    async setUp() {
      const leader = await untilLeader(world);
      if (!features.includes('auth'))
        await leader.channel.unary(pb.Auth.methods.userAdd, pb.AuthUserAddRequest.create({ name: USER, password: USER }));
      const request = {
        change: { case: 'setRateLimit', value: { user: USER, requestsPerSecond, burst, limits: undefined } },
        countKeys: 0,
      } as const;
      const { outcome } = await operator.send({ kind: 'quota', request }, leader, TIMEOUT_MS);
      if (outcome?.kind !== (isAccepted ? 'answered' : 'refused'))
        throw new Violation('rate-limit', `setting a rate limit was ${outcome?.kind}`);
    },

    async check(core) {
      const machine = core[0] as Machine;
      const read = (): Promise<unknown> => world.user.unary(machine, pb.KV.methods.range, READ).catch(ignoreStatus);
      await read(); // Logs in.
      // Let the token bucket fill up, and then send three times its capacity at once. The member must serve the capacity, plus at
      // most what the bucket has regained meanwhile. Without an effective limit, it must serve every read.
      await world.sleep((1000 * burst) / requestsPerSecond / machine.clock.rate + 1);
      const startMs = machine.clock.monotonicMs();
      const sent = 3 * burst;
      const served = (await Promise.all(range(sent).map(read))).filter(Boolean).length;
      const refilled = Math.floor(((machine.clock.monotonicMs() - startMs) * requestsPerSecond) / 1000);
      const [least, most] = isAccepted && features.includes('auth') ? [burst, burst + refilled] : [sent, sent];
      if (served < least || served > most)
        throw new Violation('rate-limit', `${machine.name} served ${served} of ${sent} simultaneous reads, expected ${least} to ${most}`);
    },
  };
};
