// A back-end on the client that openapi-generator's typescript-fetch made of /docs/openapi.json.
import { ChangeFeedApi, Configuration, ProblemFromJSON, ReadingMessagesApi, ResponseError, SendingApi } from 'wkim-api';
import type { Message } from 'wkim-api';

export function backend(basePath: string, apiKey: string) {
  const config = new Configuration({ basePath, apiKey });
  return {
    async send(channelId: string, payload: string) {
      try {
        const sent = await new SendingApi(config).postMessageSend({
          postMessageSendRequest: { fromUid: 'shop', channelId, channelType: 1, payload },
        });
        return sent.data?.messageIdstr;
      } catch (error) {
        if (!(error instanceof ResponseError)) throw error;
        return ProblemFromJSON(await error.response.json());
      }
    },
    async find(channelId: string, clientMsgNo: string) {
      return new ReadingMessagesApi(config).postMessage({
        postMessageRequest: { loginUid: 'shop', channelId, channelType: 1, clientMsgNo },
      });
    },
    async copy() {
      const read = async (cursors?: { slot: number; cursor: string }[]) =>
        (await new ChangeFeedApi(config).postFeedRead({ postFeedReadRequest: { cursors } })).slots;
      const all = await read();
      for (const page of all) if (page.more) all.push(...(await read([page])));
      return all.flatMap((page) => page.changes);
    },
    async history(channelId: string) {
      const all: Message[] = [];
      for (let more = 1; more; ) {
        const startMessageSeq = (all.at(-1)?.messageSeq ?? 0) + 1;
        const page = await new ReadingMessagesApi(config).postChannelMessagesync({
          postChannelMessagesyncRequest: { loginUid: 'shop', channelId, channelType: 1, startMessageSeq, pullMode: 1, limit: 2 },
        });
        all.push(...page.messages);
        more = page.more;
      }
      return all;
    },
  };
}
