//! AlterReplicaLogDirs (KIP-113). With one log directory it changes nothing, so it is no event of the broker. It has no
//! `ApiKey`, because a new variant would break users' matches and the message hashes in recordings.

use bytes::{BufMut, Bytes, BytesMut};
use tribunal_core::Broker;
use tribunal_protocol::messages::api_versions_response::ApiVersion;
use tribunal_protocol::messages::{AlterReplicaLogDirsRequest, RequestHeader, ResponseHeader};
use tribunal_protocol::{Reader, ResponseBody};

const API_KEY: i16 = 34;

/// Adds the API to a successful ApiVersions response.
pub(crate) fn advertise(body: &mut ResponseBody) {
    if let ResponseBody::ApiVersions(response) = body
        && response.error_code == 0
    {
        let versions = AlterReplicaLogDirsRequest::VERSIONS;
        let at = response.api_keys.iter().take_while(|api| api.api_key < API_KEY).count();
        response
            .api_keys
            .insert(at, ApiVersion { api_key: API_KEY, min_version: versions.min, max_version: versions.max });
    }
}

/// The response with its length field. `None` unless the frame is a valid request of this API.
pub(crate) fn respond(frame: &Bytes, broker: &Broker) -> Option<Bytes> {
    let version = i16::from_be_bytes(*frame.strip_prefix(&API_KEY.to_be_bytes())?.first_chunk()?);
    if !AlterReplicaLogDirsRequest::VERSIONS.contains(version) {
        return None;
    }
    let (flexible, mut reader) = (i16::from(version >= 2), Reader::new(frame.clone()));
    let correlation_id = RequestHeader::decode(1 + flexible, &mut reader).ok()?.correlation_id;
    let request = AlterReplicaLogDirsRequest::decode(version, &mut reader).ok()?;
    let response = broker.replicas()?.alter_log_dirs(&request, &broker.config().log_dir);
    let (header, mut out) = (ResponseHeader { correlation_id }, BytesMut::new());
    out.put_i32((header.encoded_size(flexible) + response.encoded_size(version)).try_into().ok()?);
    header.encode(flexible, &mut out).ok()?;
    response.encode(version, &mut out).ok()?;
    Some(out.freeze())
}
