// A back-end on the client that openapi-generator's typescript-fetch made of /docs/openapi.json.
import { Configuration, ProblemFromJSON, ReadingMessagesApi, ResponseError, SendingApi } from 'wkim-api';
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
