// Your Raft. Everything in this file is yours to design; docs/course/14-your-raft.md has the task.
import type { CreateMember } from './interface.ts';

export const createMember: CreateMember = () => {
  throw new Error('createMember is not written yet');
};
