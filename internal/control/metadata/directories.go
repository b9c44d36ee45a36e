package metadata

import (
	"slices"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// LostDirectory stands for the directory of a replica that has been found damaged (KIP-858): nothing that it had is relied on.
var LostDirectory = ids.DirectoryID{15: 1}

// GoneDirectory stands for the directory of a replica that was in LostDirectory, and of whose log nothing is left. Kafka has none such: it is the last of the
// ids that are reserved there.
var GoneDirectory = ids.DirectoryID{15: 99}

// SupersededDirectory stands for the directory of a replica that may have records which the next leader lacks, because an
// operator has restored another replica or recovered the quorum. Its broker compares the two before it follows.
var SupersededDirectory = ids.DirectoryID{15: 98}

// RetainedDirectory stands for the directory of a replica of an undeleted topic, until its broker has found its copy or
// has reported GoneDirectory.
var RetainedDirectory = ids.DirectoryID{15: 97}

// Directory returns the directory in which a broker has its replica of p, as far as it has told.
func (p *Partition) Directory(node ids.NodeID) ids.DirectoryID {
	if i := slices.Index(p.Replicas, node); i >= 0 && i < len(p.Directories) {
		return p.Directories[i]
	}
	return UnassignedDirectory
}

// directory returns the directory in which b has its replica of p, UnassignedDirectory where it has yet to choose one of several.
func (b *Broker) directory(p *Partition) ids.DirectoryID {
	dir := p.Directory(b.ID)
	if dir == UnassignedDirectory && len(b.Dirs) == 1 {
		return b.Dirs[0]
	}
	return dir
}

// Holds tells whether the directory in which b has its replica of p is there and online.
func (b *Broker) Holds(p *Partition) bool {
	dir := b.directory(p)
	return dir == UnassignedDirectory || slices.Contains(b.Dirs, dir) && !slices.Contains(b.OfflineDirs, dir)
}

// Full tells whether the directory in which b has its replica of p has no room, or none where it has yet to choose one.
func (b *Broker) Full(p *Partition) bool {
	dir := b.directory(p)
	return slices.Contains(b.FullDirs, dir) || dir == UnassignedDirectory && b.WithoutRoom()
}

// WithoutRoom tells whether all directories of b that are online are full.
func (b *Broker) WithoutRoom() bool {
	return len(b.FullDirs) > 0 && !slices.ContainsFunc(b.Dirs, func(dir ids.DirectoryID) bool {
		return !slices.Contains(b.FullDirs, dir) && !slices.Contains(b.OfflineDirs, dir)
	})
}

// KnowsDirectories tells whether it counts where replicas are, and that brokers tell.
func (img *Image) KnowsDirectories() bool { return img.features[VersionFeature] >= DirectoriesVersion }

// Online tells whether a replica of p can be used, as far as its directory is concerned.
func (img *Image) Online(b *Broker, p *Partition) bool { return !img.KnowsDirectories() || b.Holds(p) }

// Elsewhere tells whether another replica of p than that of a broker may have records, be it damaged or in a directory that is offline. One whose
// directory has not come back is a new one.
func (img *Image) Elsewhere(p *Partition, node ids.NodeID) bool {
	return slices.ContainsFunc(p.Replicas, func(id ids.NodeID) bool {
		b, ok := img.Broker(id)
		dir := p.Directory(id)
		return ok && id != node && (b.Holds(p) || dir == LostDirectory || dir == SupersededDirectory || dir == RetainedDirectory || slices.Contains(b.OfflineDirs, dir))
	})
}

// MayJoin tells whether the directory of a replica of p lets that be in sync: it is online, and has room if the leader's has.
func (img *Image) MayJoin(b *Broker, p *Partition) bool {
	if !img.Online(b, p) {
		return false
	}
	leader, ok := img.Broker(p.Leader)
	return !b.Full(p) || ok && leader.Full(p)
}
