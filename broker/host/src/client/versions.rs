//! The API versions of one broker. Machines ask for those of Kafka 4.1, and get the newest that the broker has.

use std::collections::BTreeMap;

use tribunal_protocol::{ApiKey, ResponseBody};

/// The newest version of each API, by its key.
#[derive(Debug)]
pub struct Versions(BTreeMap<i16, i16>);

impl Versions {
    /// The versions in an ApiVersions response, unless it is an error.
    pub fn of(response: &ResponseBody) -> Option<Versions> {
        let ResponseBody::ApiVersions(response) = response else { return None };
        let newest = response.api_keys.iter().map(|api| (api.api_key, api.max_version));
        (response.error_code == 0).then(|| Versions(newest.collect()))
    }

    /// The version in which to send a request. The error says what the broker lacks.
    pub fn choose(&self, api: ApiKey, wanted: i16) -> Result<i16, String> {
        // Older versions lack the fields that our clients read: topic ids, and lists of groups.
        let (oldest, remedy) = match api {
            ApiKey::Metadata => (10, "3.1 or later"),
            ApiKey::Fetch => (13, "3.1 or later"),
            ApiKey::FindCoordinator => (4, "3.1 or later"),
            ApiKey::OffsetFetch => (8, "3.1 or later"),
            ApiKey::ConsumerGroupHeartbeat => (1, "4.0 or later, or the classic group protocol"),
            _ => return Ok(self.0.get(&(api as i16)).map_or(wanted, |newest| wanted.min(*newest))),
        };
        let newest = self.0.get(&(api as i16)).filter(|newest| **newest >= wanted.min(oldest));
        let lacks = || format!("the broker lacks {} version {oldest}: use Kafka {remedy}", api.name());
        newest.map(|newest| wanted.min(*newest)).ok_or_else(lacks)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_gets_the_newest_common_version_that_works() {
        let newest = [(ApiKey::Produce, 9), (ApiKey::Metadata, 14), (ApiKey::Fetch, 12)];
        let versions = Versions(newest.map(|(api, version)| (api as i16, version)).into());
        assert_eq!(versions.choose(ApiKey::Produce, 13), Ok(9));
        assert_eq!(versions.choose(ApiKey::Metadata, 13), Ok(13));
        assert_eq!(versions.choose(ApiKey::Fetch, 11), Ok(11));
        assert!(versions.choose(ApiKey::Fetch, 18).unwrap_err().contains("Kafka 3.1"));
        assert!(versions.choose(ApiKey::ConsumerGroupHeartbeat, 1).unwrap_err().contains("classic"));
    }
}
