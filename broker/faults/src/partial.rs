//! Errors for a part of a request. The broker serves the rest, and the errors are merged into its response.

use tribunal_protocol::{ApiKey, RequestBody, ResponseBody, Str, Uuid};

use super::refusal::merge_metadata;

/// A row has the fields that name a topic, and the paths to a partition's number in the request and in the response.
macro_rules! partial {
    ($($Api:ident by $name:ident $(or $id:ident)?:
        $topics:ident . $partitions:ident . $index:ident => $results:ident . $outcomes:ident . $number:ident;)*) => {
        /// Whether single partitions of this API's requests can fail.
        pub const fn can_refuse_part(api: ApiKey) -> bool {
            matches!(api, $(ApiKey::$Api)|*)
        }

        /// The request with only the partitions that `keep` selects. `None` if there are none.
        pub(super) fn part(body: &RequestBody, keep: &dyn Fn(&Str, Uuid, i32) -> bool) -> Option<RequestBody> {
            let mut body = body.clone();
            let left = match &mut body {
                $(RequestBody::$Api(request) => {
                    request.$topics.retain_mut(|topic| {
                        let id = [$(topic.$id,)? Uuid::ZERO][0];
                        topic.$partitions.retain(|partition| keep(&topic.$name, id, partition.$index));
                        !topic.$partitions.is_empty()
                    });
                    request.$topics.len()
                })*
                _ => 0,
            };
            (left > 0).then_some(body)
        }

        /// Puts the results of `errors` in the place of the broker's own.
        pub fn merge(response: &mut ResponseBody, errors: ResponseBody) {
            match (response, errors) {
                $((ResponseBody::$Api(response), ResponseBody::$Api(errors)) => {
                    for failed in errors.$results {
                        let same = response.$results.iter_mut().find(|topic| match failed.$name.is_empty() {
                            true => [$(topic.$id == failed.$id,)? false][0],
                            false => topic.$name == failed.$name,
                        });
                        match same {
                            Some(topic) => {
                                topic.$outcomes.retain(|own| failed.$outcomes.iter().all(|other| other.$number != own.$number));
                                topic.$outcomes.extend(failed.$outcomes);
                            }
                            None => response.$results.push(failed),
                        }
                    }
                })*
                (ResponseBody::Metadata(response), ResponseBody::Metadata(errors)) => merge_metadata(response, errors),
                _ => {}
            }
        }
    };
}

partial! {
    Fetch by topic or topic_id: topics.partitions.partition => responses.partitions.partition_index;
    ListOffsets by name: topics.partitions.partition_index => topics.partitions.partition_index;
    OffsetCommit by name or topic_id: topics.partitions.partition_index => topics.partitions.partition_index;
    Produce by name or topic_id: topic_data.partition_data.index => responses.partition_responses.index;
    TxnOffsetCommit by name: topics.partitions.partition_index => topics.partitions.partition_index;
}
